// The log panel: the lines of all pods of a workload, merged by time. An app's log is searched on the server.
import { parse, plain } from './ansi.js';
import { stream } from './connection.js';
import { readLines, request } from './requests.js';

const LINES_MAX = 5000;
// A stack trace follows the line that a search finds.
const CONTEXT_MS = 2000;
const POD_HUES = [250, 150, 330, 55, 295, 200];
const errorWords = /\b(error|exception|fatal|panic|fail(ed|ure)?)\b/i;
const clock = new Intl.DateTimeFormat(undefined,
  { hour: '2-digit', minute: '2-digit', second: '2-digit', fractionalSecondDigits: 3, hourCycle: 'h23' });
const [panel, view, search, errors, times, pause, download, count] =
  ['log', 'lines', 'log-search', 'errors', 'times', 'pause', 'log-download', 'log-count'].map(id => document.getElementById(id));
const objectName = decodeURIComponent(location.pathname.split('/').at(-1));
const until = document.getElementById('log-until');
const isApp = until !== null;
const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' });
const param = name => new URLSearchParams(location.search).get(name);
const logQuery = () => (isApp ? { at: location.pathname + location.search, grep: search.value } : { at: location.pathname });
const podColors = new Map();
let shown = [];
let held = [];
let reading = new AbortController();

function element(name, text, className = '') {
  return Object.assign(document.createElement(name), { textContent: text, className });
}

function nameOf(pod) {
  if (!podColors.has(pod)) podColors.set(pod, `oklch(0.6 0.14 ${POD_HUES[podColors.size % POD_HUES.length]})`);
  // The page's title already has the common prefix.
  const prefix = [`${objectName}-`, `${objectName}/`].find(one => pod.startsWith(one)) ?? '';
  const name = element('b', `${pod.slice(prefix.length)} `, 'tinted');
  name.title = pod;
  name.style.setProperty('--tint', podColors.get(pod));
  return name;
}

function styled({ text, color, background, bold, italic, underline }, isMatch) {
  const classes = Object.entries({ tinted: color, shaded: background, bold, italic, underline });
  const span = element(isMatch ? 'mark' : 'span', text, classes.filter(([, is]) => is).map(([name]) => name).join(' '));
  if (color) span.style.setProperty('--tint', color);
  if (background) span.style.setProperty('--shade', background);
  return span;
}

// Splits the spans at the matches of the search, which can cross a change of color.
function highlighted(line, wanted) {
  const edges = [];
  for (let at = wanted ? line.lower.indexOf(wanted) : -1; at >= 0; at = line.lower.indexOf(wanted, at + wanted.length)) {
    edges.push(at, at + wanted.length);
  }
  const nodes = [];
  let [offset, passed] = [0, 0];
  for (const span of line.spans) {
    for (let rest = span.text; rest;) {
      while (edges[passed] <= offset) passed++;
      const text = rest.slice(0, (edges[passed] ?? Infinity) - offset);
      nodes.push(styled({ ...span, text }, passed % 2 === 1));
      offset += text.length;
      rest = rest.slice(text.length);
    }
  }
  return nodes;
}

function render(line) {
  const wanted = search.value.toLowerCase();
  // A notice of missing lines applies to every search.
  line.row.hidden = Boolean(line.pod) && ((errors.checked && !errorWords.test(line.lower))
    || !(line.lower.includes(wanted) || line.pod.includes(wanted)));
  if (line.row.hidden || line.renderedFor === wanted) return;
  line.renderedFor = wanted;
  const date = day.format(line.time) === day.format() ? '' : `${day.format(line.time)} `;
  const time = element(isApp ? 'a' : 'span', `${date}${clock.format(line.time)} `, 'stamp');
  if (isApp) {
    const query = new URLSearchParams(location.search);
    query.set('until', new Date(line.time + CONTEXT_MS).toISOString());
    time.href = `?${query}#log`;
    // Thousands of tab stops would trap the keyboard. The matches of a search are few.
    if (!wanted) time.tabIndex = -1;
  }
  time.title = new Date(line.time).toISOString();
  line.row.replaceChildren(time, ...(line.pod && line.pod !== objectName ? [nameOf(line.pod)] : []), ...highlighted(line, wanted));
}

function showCount() {
  const matching = shown.filter(line => !line.row.hidden).length;
  count.textContent = `${matching < shown.length ? `${matching} of ` : ''}${shown.length} ${shown.length === 1 ? 'line' : 'lines'}`
    + (held.length > 0 ? `, ${held.length} held` : '');
}

// Each pod's lines arrive in order, so lines with equal times keep their order of arrival.
function insert({ pod, text, time }) {
  let [low, high] = [0, shown.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (shown[middle].time <= time) low = middle + 1;
    else high = middle;
  }
  const spans = parse(text);
  const line = { pod, time, spans, lower: plain(spans).toLowerCase(), row: element('div', '', pod ? '' : 'soft') };
  render(line);
  view.insertBefore(line.row, shown[low]?.row ?? null);
  shown.splice(low, 0, line);
}

function show(lines) {
  held = held.concat(lines).slice(-LINES_MAX);
  if (held.length > 0 && !pause.checked) {
    const isAtEnd = view.scrollTop + view.clientHeight >= view.scrollHeight - 20;
    panel.hidden = false;
    held.splice(0).forEach(insert);
    for (const line of shown.splice(0, shown.length - LINES_MAX)) line.row.remove();
    if (isAtEnd) view.scrollTop = view.scrollHeight;
    if (location.hash === '#log') {
      history.replaceState(null, '', location.pathname + location.search);
      view.focus();
    }
  }
  showCount();
}

// A new stream repeats the existing lines.
function clear() {
  [shown, held] = [[], []];
  view.replaceChildren();
  if (!isApp) return;
  panel.hidden = false;
  count.textContent = 'searching';
}

async function follow() {
  for (;;) {
    const { signal } = reading = new AbortController();
    if (isPast()) {
      // Logs are available only in the live view.
      panel.hidden = true;
      await new Promise(resolve => signal.addEventListener('abort', resolve));
      continue;
    }
    try {
      const status = await stream('/log', logQuery(), { signal, onStart: clear, onLines: show });
      if (status === 401) return;
      if (status === 403) panel.hidden = true;
      if (status === 200) {
        // A log that ends in the past is complete.
        if (isApp && Date.parse(param('until')) < Date.now() && !signal.aborted) {
          await new Promise(resolve => signal.addEventListener('abort', resolve));
        }
      } else {
        count.textContent = `The server returned ${status}; trying again.`;
      }
    } catch {
      // The server is unreachable, or the displayed time has changed. The next iteration reconnects.
    }
    if (!signal.aborted) await new Promise(resolve => setTimeout(resolve, 2000));
  }
}

async function save() {
  download.disabled = true;
  try {
    const response = await request('/log', { ...logQuery(), download: true });
    if (!response.ok) throw new Error(`the server returned ${response.status}`);
    const chunks = [];
    await readLines(response.body, lines => chunks.push(lines));
    const rows = chunks.flat().sort((one, other) => one.time - other.time)
      .map(({ pod, text, time }) => `${new Date(time).toISOString()} ${pod ?? '-'} ${plain(parse(text))}\n`);
    const href = URL.createObjectURL(new Blob(rows, { type: 'text/plain' }));
    Object.assign(document.createElement('a'), { href, download: `${objectName}.log` }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  } catch (error) {
    count.textContent = `The download failed (${error.message}); try again.`;
  } finally {
    download.disabled = false;
  }
}

function filter() {
  shown.forEach(render);
  view.scrollTop = view.scrollHeight;
  showCount();
}

function connectAppControls() {
  const endAt = time => dispatchEvent(
    new CustomEvent('setparam', { detail: { name: 'until', value: time > 0 ? new Date(time).toISOString() : null } }));
  const showEnd = () => {
    const end = new Date(param('until') ?? NaN);
    document.getElementById('log-now').hidden = !param('until');
    if (document.activeElement === until) return;
    until.value = param('until') ? new Date(end - end.getTimezoneOffset() * 60_000).toISOString().slice(0, 19) : '';
  };
  let typing;
  search.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(() => reading.abort(), 400);
  });
  until.addEventListener('change', () => endAt(Date.parse(until.value)));
  document.getElementById('log-earlier').addEventListener('click', () => {
    const first = shown.find(line => line.pod);
    if (first) endAt(first.time + 1);
  });
  addEventListener('addresschange', () => {
    showEnd();
    reading.abort();
  });
  showEnd();
}

const isPast = () => new URLSearchParams(location.search).has('at');
let wasPast = isPast();
addEventListener('addresschange', () => {
  if (isPast() !== wasPast) reading.abort();
  wasPast = isPast();
});
if (isApp) connectAppControls();
search.addEventListener('input', filter);
errors.addEventListener('change', filter);
times.addEventListener('change', () => view.classList.toggle('untimed', !times.checked));
pause.addEventListener('change', () => show([]));
download.addEventListener('click', save);

const shortcuts = { l: () => view.focus(), f: () => search.focus(), e: () => errors.click(), p: () => pause.click() };
addEventListener('keydown', event => {
  if (event.ctrlKey || event.metaKey || event.altKey || panel.hidden || !Object.hasOwn(shortcuts, event.key)
    || document.querySelector('dialog[open]') || event.target.matches('textarea, select, input:not([type=checkbox], [type=range])')) return;
  shortcuts[event.key]();
  event.preventDefault();
});
follow();
