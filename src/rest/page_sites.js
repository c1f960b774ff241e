/*
 * page_sites.js
 *      The table of two sites, as their leaders have reported them to the witness.
 */

import { $, element, formatBytes, note, show, state, table, time } from './page_dom.js';
import { pageUrlOf } from './page_members.js';
import { detail } from './page_panels.js';

const TONES = { 'accepts writes': 'good', 'streaming': 'good', 'not streaming': 'warn', 'no primary': 'bad', 'rejects writes': 'bad' };

function leaderCell(site) {
	const url = pageUrlOf(site);

	return url ? element('a', { href: url }, site.leader) : site.leader;
}

function takeoverCell(site) {
	if (site.can_take_over === null)
		return null;
	return site.can_take_over ? state('good', site.mode) : [state('warn', 'not possible'), site.state !== 'unknown' && detail(site.reason)];
}

/* After a site change the primary is one of these, so they belong in the connection string. */
export const otherSiteMembers = overview => overview?.health?.multisite?.sites.filter(site => !site.is_local).flatMap(site => site.members) ?? [];

export function showSites({ health }) {
	const multisite = health?.multisite;

	$('#sites').hidden = !multisite;
	if (!multisite)
		return;
	show('#site-list', table(multisite.sites, {
		'Site': site => [site.name, detail(`${site.role} site`, site.is_local && ', this page')],
		'State': site => [state(TONES[site.state] ?? 'muted', site.state), site.state === 'unknown' && detail('last report ', time(site.reported_at))],
		'Leader': leaderCell,
		'Members': site => site.members.map(member => element('div', {}, `${member.name}, ${member.state}`)),
		'Timeline': site => `${site.timeline}`,
		'Lag': site => Number.isFinite(site.lag) && formatBytes(site.lag),
		'Takeover': takeoverCell,
	}, {
		empty: 'No site has been read from the witness DCS yet.',
		rowClass: site => TONES[site.state] === 'bad' && 'bad',
	}), note(!multisite.witness_is_reachable && 'The witness DCS cannot be read. The sites are shown as they were last seen.'));
	show('#site-changes', multisite.changes.length > 0 && table([...multisite.changes].reverse(), {
		'Site change': change => time(change.time),
		'From': change => change.from,
		'To': change => change.to,
		'Cause': change => change.cause,
		'WAL known to be lost': change => formatBytes(change.behind),
	}, {}));
}
