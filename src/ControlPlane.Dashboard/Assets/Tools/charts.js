// Draws each element with a data-plot attribute, which holds a ChartData, and opens one large in a dialog.
import uPlot from './uPlot.esm.js';

const DAY = 86_400;
const FONT = '11px Inter, system-ui, sans-serif';
const BYTE_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** (power + 10));
const MARK_COLORS = { release: 'soft', exit: 'bad', cursor: 'c4' };
const [dialog, title, large, legend, range, reset] =
  ['zoom', 'zoom-title', 'zoom-plot', 'zoom-legend', 'zoom-range', 'zoom-reset'].map(id => document.getElementById(id));
// By element: its plot, and the JSON and the chart from which that was drawn.
const drawn = new Map();
const colors = new Map();

const element = (name, className, textContent = '') => Object.assign(document.createElement(name), { className, textContent });
const sizeOf = target => ({ width: target.clientWidth, height: target.clientHeight });
const sizes = new ResizeObserver(changes => changes.forEach(({ target }) => drawn.get(target)?.plot.setSize(sizeOf(target))));

// A canvas understands neither variables nor light-dark().
function colorOf(name, opacity = 1) {
  if (!colors.has(name)) {
    const probe = document.body.appendChild(element('i', 'unseen'));
    probe.style.color = `var(--${name})`;
    colors.set(name, getComputedStyle(probe).color);
    probe.remove();
  }
  return colors.get(name).replace(')', `, ${opacity})`);
}

function formatValue(value, unit) {
  const number = amount => amount.toLocaleString('en-US', { maximumFractionDigits: amount < 10 ? 2 : 1 });
  if (!value) return '0';
  if (unit === 'cpu') return value < 1000 ? `${number(value)}m` : number(value / 1000);
  if (unit !== 'memory') return number(value) + unit;
  const power = Math.max(0, Math.min(4, Math.floor(Math.log2(value) / 10)));
  return number(value / 1024 ** power) + ['', 'Ki', 'Mi', 'Gi', 'Ti'][power];
}

// Stored days are in UTC, and everything else is in the browser's time zone.
const isDaily = chart => chart.stepSeconds === DAY;
const dayOf = (chart, time) => new Date(time * 1000).toLocaleDateString(undefined,
  { month: 'short', day: 'numeric', timeZone: isDaily(chart) ? 'UTC' : undefined });
const clockOf = (time, hasSeconds) => new Date(time * 1000).toLocaleTimeString(undefined,
  { timeStyle: hasSeconds ? 'medium' : 'short', hourCycle: 'h23' });
const formatTime = (chart, time) => dayOf(chart, time) + (isDaily(chart) ? '' : `, ${clockOf(time, !chart.stepSeconds)}`);

function formatTick(chart, time, step) {
  const date = new Date(time * 1000);
  const isMidnight = date.getHours() + date.getMinutes() + date.getSeconds() === 0;
  return isDaily(chart) || isMidnight ? dayOf(chart, time) : clockOf(time, step < 60);
}

// A day's bar is centered on its label. Other steps start at their time.
const offsetOf = chart => (isDaily(chart) ? DAY / 2 : 0);
function periodOf(chart) {
  const max = chart.times.at(-1) + chart.stepSeconds - offsetOf(chart);
  return { min: Math.min(chart.times[0] - offsetOf(chart), max - 60), max };
}
const valueOf = ({ values }, index) => values[values.length === 1 ? 0 : index];

// A stack is drawn as running totals, the highest first. One more time ends the last step.
function columnsOf(chart) {
  const totals = chart.times.map(() => 0);
  const columns = chart.series.map(series => chart.times.map((_, index) => {
    const value = valueOf(series, index);
    return chart.isStacked && value !== null ? totals[index] += value : value;
  })).reverse();
  if (!chart.stepSeconds || isDaily(chart)) return [chart.times, ...columns];
  return [[...chart.times, periodOf(chart).max], ...columns.map(column => [...column, column.at(-1)])];
}

function styleOf(chart, { color, isBound }) {
  let paths = chart.stepSeconds ? uPlot.paths.stepped({ align: 1, alignGaps: 1 }) : uPlot.paths.linear();
  if (isDaily(chart)) paths = uPlot.paths.bars({ size: [0.85] });
  // A sample between two gaps has no line.
  const filter = ({ data }, series) => [...data[series].keys()]
    .filter(index => data[series][index - 1] == null && data[series][index + 1] == null);
  return {
    paths,
    width: chart.isStacked ? 0 : 1.5,
    stroke: () => colorOf(color),
    fill: isBound ? undefined : () => colorOf(color, chart.isStacked ? 1 : 0.14),
    dash: isBound ? [5, 4] : undefined,
    points: chart.stepSeconds ? { show: false } : { show: true, filter, fill: () => colorOf(color) },
  };
}

function drawMarks(plot, { marks }) {
  const { ctx, bbox } = plot;
  let labeledAt = Infinity;
  ctx.save();
  ctx.textAlign = 'center';
  ctx.textBaseline = 'bottom';
  for (const { time, kind, label } of marks.toReversed()) {
    const x = Math.round(plot.valToPos(time, 'x', true));
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    ctx.fillStyle = colorOf(MARK_COLORS[kind]);
    ctx.fillRect(x, bbox.top, devicePixelRatio, bbox.height);
    if (kind === 'exit') ctx.fillText('▼', x, bbox.top + 9 * devicePixelRatio);
    if (kind !== 'release' || labeledAt - x < 26 * devicePixelRatio) continue;
    ctx.fillText(label, x, bbox.top);
    labeledAt = x;
  }
  ctx.restore();
}

function indexAt(plot, chart) {
  if (!chart.stepSeconds) return plot.posToIdx(plot.cursor.left);
  const time = plot.posToVal(plot.cursor.left, 'x') + offsetOf(chart);
  return Math.max(0, chart.times.findLastIndex(start => start <= time));
}

function showValues(plot, chart, tip) {
  const { left } = plot.cursor;
  tip.hidden = !(left >= 0);
  if (tip.hidden) return;
  const index = indexAt(plot, chart);
  const rows = chart.series.filter(series => valueOf(series, index) !== null).map(series => {
    const row = element('div', '', ` ${series.label} ${formatValue(valueOf(series, index), chart.unit)}`);
    row.prepend(element('i', 'swatch'));
    row.firstChild.style.background = `var(--${series.color})`;
    return row;
  });
  const marks = chart.marks.filter(mark => Math.abs(plot.valToPos(mark.time, 'x') - left) < 8).slice(0, 5);
  tip.replaceChildren(element('strong', '', formatTime(chart, chart.times[index])),
    ...(rows.length > 0 ? rows : [element('div', 'soft', 'no data')]),
    ...marks.map(mark => element('div', mark.kind === 'exit' ? 'bad' : 'soft', `${clockOf(mark.time, true)} ${mark.label}`)));
  tip.style.left = `${Math.max(0, left > plot.over.clientWidth / 2 ? left - tip.offsetWidth - 10 : left + 10)}px`;
}

function axesOf(chart) {
  const common = { font: FONT, stroke: () => colorOf('soft'), ticks: { show: false }, gap: 4 };
  const isCount = chart.series.every(({ values }) => values.every(value => value % 1 === 0));
  return [{
    ...common,
    size: 20,
    space: 60,
    grid: { show: false },
    ...(isDaily(chart) && { incrs: [1, 2, 4, 7, 14, 30, 90, 180].map(days => days * DAY) }),
    values: (_plot, times, _axis, _space, step) => times.map(time => formatTick(chart, time, step)),
  }, {
    ...common,
    size: 56,
    space: 24,
    grid: { stroke: () => colorOf('line'), width: 1 },
    ...(chart.unit === 'memory' && { incrs: BYTE_STEPS }),
    values: (_plot, values) => values.map(value => (isCount && value % 1 !== 0 ? null : formatValue(value, chart.unit))),
  }];
}

function draw(target, json) {
  const cursor = drawn.get(target)?.plot.cursor;
  drawn.get(target)?.plot.destroy();
  const chart = JSON.parse(json);
  const isLarge = target === large;
  const tip = Object.assign(element('div', 'tip'), { hidden: true, role: 'status' });
  const showRange = ({ scales: { x } }) => {
    range.textContent = `${formatTime(chart, x.min + offsetOf(chart))} to ${formatTime(chart, x.max - offsetOf(chart))}.`;
    reset.disabled = x.min === periodOf(chart).min && x.max === periodOf(chart).max;
  };
  const plot = new uPlot({
    ...sizeOf(target),
    ...(isDaily(chart) && { tzDate: time => uPlot.tzDate(new Date(time * 1000), 'Etc/UTC') }),
    padding: [14, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { show: false }, drag: { x: isLarge }, bind: { dblclick: () => null } },
    scales: { x: periodOf(chart), y: { range: (_plot, _min, max) => [0, 1.06 * (max || (chart.unit === 'memory' ? 2 ** 20 : 1))] } },
    axes: axesOf(chart),
    series: [{}, ...chart.series.map(series => styleOf(chart, series)).reverse()],
    hooks: {
      ready: [self => { if (!isLarge && cursor?.left >= 0) self.setCursor(cursor); }],
      draw: [self => drawMarks(self, chart)],
      setCursor: [self => showValues(self, chart, tip)],
      setScale: isLarge ? [showRange] : [],
    },
  }, columnsOf(chart), target);
  plot.over.append(tip);
  drawn.set(target, { plot, json, chart });
  sizes.observe(target);
}

/** Draws the charts that are new or have changed. The large one keeps its data while it is open. */
export function drawCharts() {
  for (const [target, { plot }] of drawn) {
    if (target.isConnected) continue;
    plot.destroy();
    sizes.unobserve(target);
    drawn.delete(target);
  }
  for (const target of document.querySelectorAll('[data-plot]')) {
    if (drawn.get(target)?.json !== target.dataset.plot) draw(target, target.dataset.plot);
  }
}

document.addEventListener('click', ({ target }) => {
  const figure = target.closest?.('.enlarge, .u-over')?.closest('.chart');
  if (!figure) return;
  const { plot, json, chart } = drawn.get(figure.querySelector('[data-plot]'));
  if (chart.selectsLog && !target.closest('.enlarge')) {
    const end = new Date((chart.times[indexAt(plot, chart)] + chart.stepSeconds) * 1000);
    dispatchEvent(new CustomEvent('setparam', { detail: { name: 'until', value: end.toISOString() } }));
    return;
  }
  title.textContent = chart.title;
  legend.replaceChildren(...figure.querySelector('.legend').cloneNode(true).childNodes);
  dialog.showModal();
  draw(large, json);
});
reset.addEventListener('click', () => {
  draw(large, drawn.get(large).json);
  large.focus();
});
large.addEventListener('keydown', ({ key }) => {
  const direction = { ArrowLeft: -1, ArrowRight: 1 }[key];
  if (!direction) return;
  const { plot, chart } = drawn.get(large);
  const shown = chart.times.map(time => plot.valToPos(time + chart.stepSeconds / 2 - offsetOf(chart), 'x'))
    .map(left => (left >= 0 && left <= plot.over.clientWidth ? left : undefined));
  const left = plot.cursor.left >= 0 ? shown[indexAt(plot, chart) + direction] : shown.findLast(one => one !== undefined);
  if (left !== undefined) plot.setCursor({ left, top: 0 });
});
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
  colors.clear();
  for (const { plot } of drawn.values()) plot.redraw(false);
});
