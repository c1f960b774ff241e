/*
 * page_nodes.js
 *      The panels of the web UI about the nodes, and about archiving and backups.
 */

import { element, formatBytes, formatDuration, note, show, state, table, time } from './page_dom.js';
import { amount, detail, unknown } from './page_panels.js';

const ARCHIVING = { ok: ['good', 'working'], failing: ['bad', 'failing'], gap: ['bad', 'WAL is missing'],
	waiting: ['bad', 'waiting for the repository'], off: ['bad', 'off in this copy'], unknown: ['muted', 'unknown'] };

const bytes = value => Number.isFinite(value) ? amount(formatBytes(value)) : unknown();

export function showNodes({ nodes, clock_ms: now }, members) {
	show('#nodes', table(members.map(member => ({ ...nodes?.[member.name], name: member.name })), {
		'Member': node => node.name,
		'Free for data': node => bytes(node.data_free),
		'Free for WAL': node => bytes(node.wal_free),
		'PostgreSQL': ({ server_version: number }) => number ? `${Math.floor(number / 10000)}.${number % 10000}` : unknown(),
		'Uptime': ({ postmaster_start_time: start }) => start ? amount(formatDuration(Math.max(0, now - new Date(start.replace(' ', 'T'))))) : unknown(),
		'patroni_bgw': node => node.version ?? unknown(),
	}, { empty: 'No member is known.' }));
}

export function showBackups({ backup, health }) {
	const has = code => health.reasons.some(reason => reason.code === code);
	const archiving = backup?.archiving ?? ['failing', 'gap'].find(problem => has(`archive_${problem}`));
	const line = (title, ...value) => element('p', {}, `${title}: `, value);
	const at = seconds => seconds ? time(seconds * 1000) : 'never';

	show('#backups',
		archiving && line('WAL archiving', state(...ARCHIVING[archiving] ?? ARCHIVING.unknown)),
		backup ? [
			line('Last backup', state(!backup.last_backup_at || has('backup_overdue') ? 'warn' : 'good', at(backup.last_backup_at))),
			line('Last verified', has('backup_unusable') ? state('bad', 'failed') : at(backup.last_verified_at)),
			line('Restorable to', backup.restorable_to ? at(backup.restorable_to) : state('warn', 'unknown')),
			backup.running ? line('In progress', `on ${backup.running.member}, ${backup.running.percent ?? 0}%`)
				: backup.next_backup_at && line('Next backup', at(backup.next_backup_at)),
			backup.failure && line('Last attempt', state('bad', 'failed'), ' ', detail(backup.failure.message)),
			note(backup.repository),
		] : element('p', {}, 'The cluster takes no backups. See ', element('code', {}, 'patroni_ctl backup --help'), '.'));
}
