/*
 * page_charts.js
 *      Charts of replay lag and of the leader lease, from the samples of samples.c.
 */

import { byName, element, formatBytes, formatDuration, note, show } from './page_dom.js';

const MINUTE_MS = 60000;
const GAP_MS = 3500;	// values further apart are not connected
const SERIES_MAX = 4;	// page.css has as many line styles
const WIDTH = 300;
const HEIGHT = 100;

/* A line of a chart: its known values as points, the oldest first. */
function seriesOf(name, ages, values) {
	const points = ages.map((age, i) => ({ age, value: values[i] })).filter(point => point.value !== null);

	return { name, points, peak: Math.max(...points.map(point => point.value)) };
}

function pathOf({ points }, spanMs, top) {
	return points.map(({ age, value }, i) => (i > 0 && points[i - 1].age - age <= GAP_MS ? 'L' : 'M')
		+ `${(WIDTH * (1 - age / spanMs)).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`).join('');
}

/* "top" is the upper end of the vertical axis, and "format" prints a value. */
function chart(title, series, { minutes, top, format }) {
	const current = ({ points }) => points.at(-1).age <= GAP_MS ? format(points.at(-1).value) : '–';
	const labels = (axis, ...texts) => element('div', { class: axis, 'aria-hidden': 'true' }, texts.map(text => element('span', {}, text)));

	return [
		element('div', { class: 'plot' },
			labels('y', format(top), '0'),
			element('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': title },
				element('path', { class: 'grid', d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}` }),
				series.map((one, i) => element('path', { class: `series-${i}`, d: pathOf(one, minutes * MINUTE_MS, top) }))),
			labels('x', `${minutes} min ago`, 'now')),
		element('ul', { class: 'legend' }, series.map((one, i) => element('li', {},
			element('svg', { viewBox: '0 0 20 8', 'aria-hidden': 'true' }, element('path', { class: `series-${i}`, d: 'M0 4H20' })),
			`${one.name} `, element('b', {}, current(one))))),
	];
}

function lagChart(samples, minutes) {
	const all = samples.lag.map(({ member, bytes }) => seriesOf(member, samples.age_ms, bytes)).sort(byName);
	const worst = [...all].sort((a, b) => b.peak - a.peak).slice(0, SERIES_MAX);

	if (all.length === 0)
		return note('No standby has reported its position.');
	return [
		chart('Replay lag', all.filter(one => worst.includes(one)),
			{ minutes, top: 2 ** Math.ceil(Math.log2(Math.max(1024, worst[0].peak))), format: formatBytes }),
		all.length > SERIES_MAX && note(`The ${SERIES_MAX} of ${all.length} standbys with the highest lag.`)];
}

function leaseChart(samples, minutes) {
	const lease = seriesOf('Remaining', samples.age_ms, samples.lease_ms);

	if (lease.points.length === 0)
		return note('No leader has reported its lease.');
	return chart('Remaining time of the leader lease', [lease],
		{ minutes, top: Math.max(1, Math.ceil(lease.peak / 5000)) * 5000, format: formatDuration });
}

export function showCharts({ samples, cluster }) {
	const minutes = Math.ceil(Math.max(1, ...samples.age_ms) / MINUTE_MS);

	show('#lag-chart', lagChart(samples, minutes));
	show('#lease-chart', cluster?.pause ? note('The lease does not limit writes while the cluster is paused.') : leaseChart(samples, minutes));
}
