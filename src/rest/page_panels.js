/*
 * page_panels.js
 *      The tables and lists of the web UI.
 */

import { actionButton } from './page_actions.js';
import { $, byName, element, formatBytes, formatDuration, note, show, state, table, time } from './page_dom.js';

const CAUSES = {
	switchover: 'Switchover',
	manual_failover: 'Manual failover',
	lease_expired: 'Failover: the leader lease expired',
	primary_stopped: 'Failover: the primary stopped or crashed',
	primary_stalled: 'Failover: the primary stalled',
	dcs_outage: 'DCS outage',
};

const RESTRICTED = 'Hidden by restapi.protect_config until you log in.';

const CONNECTION_FORMATS = {
	libpq: members => `host=${members.map(member => member.host)} port=${portsOf(members)} target_session_attrs=read-write connect_timeout=3`,
	uri: members => `postgresql://${members.map(address)}/postgres?target_session_attrs=read-write&connect_timeout=3`,
	jdbc: members => `jdbc:postgresql://${members.map(address)}/postgres?targetServerType=primary&connectTimeout=3`,
};

export const address = ({ host, port }) => `${host.includes(':') ? `[${host}]` : host}:${port}`;
export const detail = (...content) => element('span', { class: 'note' }, content);
const amount = text => element('span', { class: 'amount' }, text);
const breakable = text => text.split(/(?<=[,?&])/).map(part => [part, element('wbr', {})]);
const unknown = () => element('span', { class: 'unknown' }, 'unknown');
const pageLink = (member, label) => member.pageUrl && element('a', { href: member.pageUrl, 'aria-label': `${label}: ${member.name}` }, label);

/* libpq takes one port for all hosts, or one for each. */
function portsOf(members) {
	const ports = members.map(member => member.port);

	return new Set(ports).size === 1 ? [ports[0]] : ports;
}

/* A member restarts and reinitializes only itself, so the other rows link to their members' pages. */
function memberActions(member, leader) {
	const follows = leader && !member.isLeader;
	const actions = [
		follows && member.isUp && actionButton('switchover', 'Switch over', member),
		member.isSelf && actionButton('restart', 'Restart', member),
		member.isSelf && follows && actionButton('reinitialize', 'Reinitialize', member),
		!member.isSelf && pageLink(member, 'Open page'),
	].filter(Boolean);

	return actions.length > 0 && element('div', { class: 'controls' }, actions);
}

function candidacy(member) {
	if (member.isLeader)
		return null;
	if (member.isUp === null)
		return unknown();
	return member.isCandidate ? 'yes' : ['no', member.isUp && member.objections.length > 0 && detail(member.objections.join('; '))];
}

export function showMembers({ health, synchronous }, members) {
	show('#members', table(members, {
		'Member': member => [member.name, member.host && member.host !== member.name && detail(address(member))],
		'Site': member => member.key.site,
		'Role': member => member.role,
		'State': member => [
			state(member.tone, member.state),
			member.downSince && detail(member.isUp === null ? 'down since ' : 'since ', time(member.downSince)),
			member.key.progress && detail(member.key.progress),
			member.key.pending_restart && detail('pending restart')],
		'Replay lag': member => member.lag !== undefined && amount(formatBytes(member.lag)),
		'Timeline': member => member.key.timeline,
		'Failover candidate': candidacy,
		'Actions': member => memberActions(member, health.leader),
	}, {
		empty: 'No member is known.',
		rowClass: member => member.tone === 'bad' ? 'bad' : member.isLeader && 'leader',
	}), note(`Synchronous mode: ${synchronous.mode}${synchronous.is_strict && synchronous.mode !== 'off' ? ', strict' : ''}.`));
}

function withoutWrites(change) {
	if (!Number.isFinite(change.without_writes_ms))
		return unknown();
	return amount(`${change.is_measured ? '' : 'about '}${formatDuration(change.without_writes_ms)}`);
}

export function showLeaderChanges(overview) {
	show('#leader-changes', table([...overview.leader_changes].reverse(), {
		'Time': change => time(change.time),
		'From': change => change.from ?? unknown(),
		'To': change => change.to ?? unknown(),
		'Cause': change => CAUSES[change.cause] ?? change.cause ?? unknown(),
		'Without writes': withoutWrites,
	}, { empty: 'No leader change is recorded.' }),
	overview.leader_changes.length > 0 && note('Without writes: from the last commit to the promotion, or "about" that long if the cluster was idle.'));
}

export function showConnection(members) {
	const known = members.filter(member => member.host).sort(byName);
	const missing = members.filter(member => !member.host).map(member => member.name);

	$('#copy').disabled = known.length === 0;
	show('#connection',
		known.length > 0 && [element('code', {}, breakable(CONNECTION_FORMATS[$('#format').value](known))),
			note('Connects to the current primary. Add your database, user and TLS options.')],
		missing.length > 0 && element('p', {}, state('warn', 'Incomplete: '), missing.length > 1 ? `the addresses of ${missing.length} members are not known.` : `the address of ${missing[0]} is not known.`));
}

/* Copy the connection string.  Over plain HTTP, browsers offer only execCommand() for that. */
export async function copyConnection() {
	let isCopied = true;

	getSelection().selectAllChildren($('#connection code'));
	try {
		await navigator.clipboard.writeText($('#connection code').textContent);
	} catch {
		isCopied = document.execCommand('copy');
	}
	show('#copied', isCopied ? 'Copied.' : 'Selected. Press Ctrl+C to copy.');
	$('#copy').onblur = () => show('#copied');
}

export function showScheduled({ cluster }, members) {
	const switchover = cluster?.scheduled_switchover;
	const item = (what, at, control) => element('li', {}, element('span', {}, what, detail(time(at))), control);
	const items = [
		switchover && item(['Switchover', switchover.from && ` from ${switchover.from}`, switchover.to && ` to ${switchover.to}`],
			switchover.at, actionButton('cancel-switchover', 'Cancel')),
		...members.map(member => member.key.scheduled_restart && item(`Restart of ${member.name}`, member.key.scheduled_restart.schedule,
			member.isSelf ? actionButton('cancel-restart', 'Cancel', member) : pageLink(member, 'Cancel on its page'))),
	].filter(Boolean);

	show('#scheduled', items.length > 0 ? element('ul', {}, items) : note('No switchover or restart is scheduled.'));
}

export function showSlots({ node, slots, restricted }) {
	show('#slots-title', `Replication slots on ${node.name} `, !restricted && detail(slots.length));
	show('#slots', table(slots, {
		'Slot': slot => slot.name,
		'Type': slot => `${slot.type}, ${slot.kind}`,
		'Active': slot => slot.active ? 'yes' : 'no',
		'Usable here': slot => [slot.is_safe ? 'yes' : 'no', detail(slot.reason)],
	}, { empty: restricted ? RESTRICTED : 'This member has no replication slots.' }));
}

export function showEvents({ node, events, restricted }) {
	show('#events-title', `Events on ${node.name} `, detail('now: ', node.decision.because));
	show('#events', table([...events].reverse(), {
		'Time': event => time(event.time),
		'Event': event => event.reason,
		'Rule': event => event.rule && amount(event.rule),
	}, { empty: restricted ? RESTRICTED : 'No event is recorded.' }));
}
