/*
 * page_citus.js
 *      The table of all groups of a Citus cluster.
 *
 * It shows what the members have published in the DCS.  The verdict at the top of the
 * page, and all other panels, are about the group of the member that serves it.
 */

import { $, element, formatBytes, note, show, state, table } from './page_dom.js';
import { ROLES, pageUrlOf } from './page_members.js';
import { address, detail } from './page_panels.js';

const leaderOf = group => group.members.find(member => member.name === group.leader);
const standbysOf = group => group.members.filter(member => member.name !== group.leader);

/* The tone and the text of a group's state. */
function stateOf(group) {
	const leader = leaderOf(group);

	if (!leader)
		return ['bad', 'no primary'];
	if (leader.state !== 'running')
		return ['bad', `primary ${leader.state}`];
	if (group.pause)
		return ['warn', 'paused'];
	if (standbysOf(group).length === 0)
		return ['warn', 'no standby'];
	if (!standbysOf(group).every(member => ['streaming', 'running'].includes(member.state)))
		return ['warn', 'standby not streaming'];
	return ['good', 'running'];
}

function memberCell(member) {
	const url = pageUrlOf(member);
	const facts = [
		member.host && member.host !== member.name && address(member),
		member.role !== 'leader' && `${ROLES[member.role]}, ${member.state}`,
		Number.isFinite(member.lag) && `lag ${formatBytes(member.lag)}`];

	return element('div', {}, url ? element('a', { href: url }, member.name) : member.name, detail(facts.filter(Boolean).join(', ')));
}

export function showCitus({ citus }) {
	$('#citus').hidden = !citus;
	if (!citus)
		return;
	show('#citus-groups', table(citus.groups, {
		'Group': group => [`${group.group}`, detail(group.group === 0 ? 'coordinator' : 'worker', group.group === citus.group && ', this page')],
		'State': group => citus.is_current ? state(...stateOf(group)) : state('muted', 'unknown'),
		'Primary': group => leaderOf(group) && memberCell(leaderOf(group)),
		'Standbys': group => standbysOf(group).map(memberCell),
		'Synchronous mode': group => group.synchronous_mode,
	}, {
		empty: 'No group has been read from the DCS yet.',
		rowClass: group => citus.is_current && stateOf(group)[0] === 'bad' && 'bad',
	}), note(citus.is_current ? 'The rest of this page, including the verdict, is about one group.'
		: 'The DCS cannot be read. The groups are shown as they were last seen.'));
}
