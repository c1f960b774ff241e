/*
 * page_charts.js
 *      Charts of replay lag and of the leader lease.
 *
 * The samples are the responses that this page has received.  They are kept in the
 * tab's session storage, so that they survive a reload.
 */

import { element, formatBytes, formatDuration, note, show } from './page_dom.js';

const WINDOW_MS = 5 * 60000;
const MIN_WINDOW_MS = 60000;
const GAP_MS = 5000;	// samples further apart are not connected
const SERIES_MAX = 4;	// page.css has as many line styles
const WIDTH = 300;
const HEIGHT = 100;

let samples = [];	// { at, lease, lags: [[member, bytes]] }, the oldest first

try {
	samples = JSON.parse(sessionStorage.getItem('samples')) ?? [];
	addEventListener('pagehide', () => sessionStorage.setItem('samples', JSON.stringify(samples)));
} catch {
	// Without storage, the charts start empty.
}

/* The path of one series; a missing value interrupts the line. */
function line(valueOf, spanMs, top) {
	const end = samples.at(-1).at;
	let previousAt = -Infinity;

	return samples.map(sample => {
		const value = valueOf(sample);
		const command = sample.at - previousAt > GAP_MS ? 'M' : 'L';

		previousAt = Number.isFinite(value) ? sample.at : -Infinity;
		if (!Number.isFinite(value))
			return '';
		return `${command}${(WIDTH * (1 - (end - sample.at) / spanMs)).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`;
	}).join('');
}

/* "series" is a list of { name, valueOf, peak }; "top" is the upper end of the vertical axis. */
function chart(title, series, top, format) {
	const minutes = Math.max(1, Math.ceil((samples.at(-1).at - samples[0].at) / MIN_WINDOW_MS));
	const current = ({ valueOf }) => Number.isFinite(valueOf(samples.at(-1))) ? format(valueOf(samples.at(-1))) : 'unknown';
	const labels = (axis, ...texts) => element('div', { class: axis, 'aria-hidden': 'true' }, texts.map(text => element('span', {}, text)));

	return [
		element('div', { class: 'plot' },
			labels('y', format(top), '0'),
			element('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': title },
				element('path', { class: 'grid', d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}` }),
				series.map((one, i) => element('path', { class: `series-${i}`, d: line(one.valueOf, minutes * MIN_WINDOW_MS, top) }))),
			labels('x', `${minutes} min ago`, 'now')),
		element('ul', { class: 'legend' }, series.map((one, i) => element('li', {},
			element('svg', { viewBox: '0 0 20 8', 'aria-hidden': 'true' }, element('path', { class: `series-${i}`, d: 'M0 4H20' })),
			`${one.name} `, element('b', {}, current(one))))),
	];
}

const seriesOf = (name, valueOf) => ({ name, valueOf, peak: Math.max(...samples.map(valueOf).filter(Number.isFinite)) });

function showLag() {
	const names = [...new Set(samples.flatMap(sample => sample.lags.map(([name]) => name)))];
	const all = names.map(name => seriesOf(name, sample => sample.lags.find(([other]) => other === name)?.[1]));
	const worst = [...all].sort((a, b) => b.peak - a.peak).slice(0, SERIES_MAX);

	if (all.length === 0)
		return show('#lag-chart', note('No standby has reported its lag.'));
	show('#lag-chart',
		chart('Replay lag', all.filter(one => worst.includes(one)), 2 ** Math.ceil(Math.log2(Math.max(1024, worst[0].peak))), formatBytes),
		all.length > SERIES_MAX && note(`The ${SERIES_MAX} of ${all.length} standbys with the highest lag.`));
}

function showLease(overview, leader) {
	const lease = seriesOf('Remaining', sample => sample.lease);

	if (overview.cluster?.pause)
		show('#lease-chart', note('The lease does not limit writes while the cluster is paused.'));
	else if (lease.peak >= 0)
		show('#lease-chart', chart('Remaining time of the leader lease', [lease], Math.max(1, Math.ceil(lease.peak / 5000)) * 5000, formatDuration));
	else if (leader?.pageUrl && !leader.isSelf)
		show('#lease-chart', note(['See ', element('a', { href: leader.pageUrl }, `the page of ${leader.name}`), ', which holds the lease.']));
	else
		show('#lease-chart', note('No member is known to hold the lease.'));
}

/* Add a sample and draw both charts. */
export function showCharts(overview, members) {
	const at = Date.now();
	const leader = members.find(member => member.isLeader);

	samples = samples.filter(sample => sample.at >= at - WINDOW_MS && sample.at < at);
	samples.push({
		at,
		lease: leader?.isSelf ? overview.lease_ms : overview.health.lease_ms,
		lags: members.filter(member => member.lag !== undefined).map(member => [member.name, member.lag]),
	});
	showLag();
	showLease(overview, leader);
}
