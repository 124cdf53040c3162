// Logs in with the ticket from a login link, then keeps the page in sync with the server's rendering.
import { SILENCE_MS_MAX, stream } from './tools/connection.js';
import { morph } from './tools/morph.js';
import { request } from './tools/requests.js';

const find = id => document.getElementById(id);
function setState(text) {
  find('state').textContent = text;
  find('state').classList.toggle('live', text === 'live');
}

// The outcome of the last action. An unknown one stays until the next action.
let fading;
function showNotice(text, isDone) {
  clearTimeout(fading);
  find('notice').textContent = text;
  find('notice').className = isDone ? 'fine' : 'warn';
  if (isDone) fading = setTimeout(() => showNotice(''), 8000);
}

const storage = window.localStorage;
const RECONNECTING = 'connection lost, reconnecting';
const texts = {};
let listening = new AbortController();

// The session that this tab uses. Another tab can replace or end the stored one.
let session = null;
// Edits that were not saved, by the object's address. They may hold secrets, so they stay out of the browser's storage.
const drafts = new Map();
const unsentYaml = () => [...drafts.values().map(draft => draft.text), find('manifests')?.value].filter(Boolean).join('\n---\n');

function showLogin(reason) {
  if (!find('login').hidden) return;
  for (const open of document.querySelectorAll('dialog[open]')) open.close();
  if (storage.getItem('session') === session) storage.removeItem('session');
  listening.abort();
  find('unsent').hidden = !unsentYaml();
  find('unsent').querySelector('textarea').value = unsentYaml();
  find('reason').textContent = reason;
  find('login').hidden = false;
  fetch('/oidc/enabled').then(response => response.json()).then(on => { find('oidc').hidden = !on; }, () => {});
  for (const id of ['cluster', 'user', 'logout', 'find', 'when']) find(id).hidden = true;
  setState('not logged in');
}

const endSession = token => fetch('/logout', { method: 'POST', headers: { Authorization: `Bearer ${token}` }, keepalive: true })
  .then(response => response.ok ? '' : response.text(), () => 'the server cannot be reached');

addEventListener('storage', () => {
  const stored = storage.getItem('session');
  if (stored === session) return;
  if (!stored) showLogin('You have logged out in another tab.');
  else if (unsentYaml()) showLogin('You have logged in again in another tab. Reload this page.');
  else location.reload();
});

// A login link carries its ticket in the URL fragment.
async function redeem() {
  const ticket = location.hash.slice(1);
  if (!ticket.includes('.')) return '';
  history.replaceState(null, '', location.pathname + location.search);
  const response = await fetch('/login', { method: 'POST', body: ticket });
  if (response.ok) {
    const token = await response.text();
    const earlier = storage.getItem('session');
    storage.setItem('session', token);
    sessionStorage.removeItem('visited');
    // A browser has one session, so that Log out also ends the streams and shells of its other tabs.
    const failure = earlier && await endSession(earlier);
    return failure ? `The earlier session of this browser may work until it expires: ${failure}` : '';
  }
  if (response.status !== 401) return `The login failed: ${await response.text()}. Open the link again.`;
  return 'This link was already used, has expired, or is for another cluster.';
}

// The time in the page's URL, or null for the live view.
const shownTime = () => new URLSearchParams(location.search).get('at');

// Changes the URL without a reload and restarts the streams.
function goTo(name, value) {
  const query = new URLSearchParams(location.search);
  if (value) query.set(name, value);
  else query.delete(name);
  if (name !== 'page' && name !== 'at') query.delete('page');
  const text = query.toString().replaceAll('%3A', ':');
  history.replaceState(null, '', location.pathname + (text && `?${text}`));
  listening.abort();
  listening = new AbortController();
  dispatchEvent(new Event('addresschange'));
}

const slider = find('time');
const secondsAgo = () => (shownTime() ? Math.round((Date.now() - new Date(shownTime())) / 1000) : 0);
function travel(ago) {
  const time = ago > 0 ? new Date(Date.now() - ago * 1000).toISOString().replace(/\.\d+/, '') : null;
  if (time !== shownTime()) goTo('at', time);
  showTime();
}
function showTime() {
  const ago = secondsAgo();
  slider.value = -ago;
  slider.setAttribute('aria-valuetext', ago ? `${ago} seconds ago` : 'now');
  document.body.classList.toggle('past', ago > 0);
}

// Playback renders each frame before requesting the next, however long that takes.
let playing = null;
let whenShown = () => {};
function stop() {
  playing = null;
  find('play').textContent = 'Play';
}
async function play() {
  if (playing) return stop();
  const mine = playing = {};
  find('play').textContent = 'Stop';
  if (!secondsAgo()) travel(-slider.min);
  while (playing === mine && secondsAgo() > 0) {
    const shown = new Promise(resolve => { whenShown = resolve; });
    travel(Math.max(0, secondsAgo() - 10));
    await shown;
    await new Promise(resolve => setTimeout(resolve, 500));
  }
  if (playing === mine) stop();
}

let moving;
slider.addEventListener('input', () => {
  stop();
  clearTimeout(moving);
  moving = setTimeout(() => { moving = null; travel(-slider.value); }, 150);
});
// Arrow keys step from the displayed time, whose slider position drifts as time passes.
slider.addEventListener('keydown', () => { if (!moving) showTime(); });
find('play').addEventListener('click', play);

// Carry the displayed time over to linked pages, and the selected namespace to other lists.
function carryOver(address) {
  const url = new URL(address, location.href);
  const namespace = new URLSearchParams(location.search).get('ns');
  if (shownTime()) url.searchParams.set('at', shownTime());
  if (namespace && /^\/(k\/|work$|resources$)/.test(url.pathname)) url.searchParams.set('ns', namespace);
  return url.pathname + url.search.replaceAll('%3A', ':') + url.hash;
}
for (const kind of ['click', 'auxclick']) {
  document.addEventListener(kind, ({ target }) => {
    const link = target.closest?.('a[href^="/"]');
    if (link) link.href = carryOver(link.href);
  }, true);
}

// A control with data-param sets that query parameter to its value: sort order, page, namespace or color mode.
document.addEventListener('click', ({ target }) => {
  if (target.matches('button[data-param]')) goTo(target.dataset.param, target.value);
  else if (target.dataset.href) location.assign(carryOver(target.dataset.href));
});
document.addEventListener('change', ({ target }) => {
  if (target.matches('select[data-param]')) goTo(target.dataset.param, target.value);
});
addEventListener('setparam', ({ detail }) => goTo(detail.name, detail.value));

function showSteps(steps) {
  for (const { id, start, removed, lines } of steps) {
    const old = texts[id] ?? [];
    texts[id] = old.slice(0, start).concat(lines, old.slice(start + removed));
  }
  for (const id of new Set(steps.map(step => step.id))) {
    const next = document.createElement('template');
    next.innerHTML = texts[id].join('\n');
    showAges(next.content);
    morph(find(id), next.content);
  }
  if (steps.length > 0) whenShown();
  openFirstResult();
  highlightNodes();
  if (find('no-libraries')) return;
  if (document.querySelector('[data-plot]')) import('./tools/charts.js').then(({ drawCharts }) => drawCharts(), () => {});
}

const units = [[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']];
const timeFormats = {
  clock: { timeStyle: 'medium' },
  minute: { timeStyle: 'short', hourCycle: 'h23' },
  day: { weekday: 'short', hour: '2-digit', minute: '2-digit', hourCycle: 'h23' },
};
function showAges(root) {
  const past = find('moment').querySelector('time');
  const now = past ? new Date(past.dateTime) : Date.now();
  for (const time of root.querySelectorAll('time')) {
    const seconds = Math.abs(Math.round((now - new Date(time.dateTime)) / 1000));
    const [size, unit] = units.find(([size]) => seconds >= 2 * size) ?? [1, 's'];
    const format = timeFormats[time.className];
    const text = format
      ? new Date(time.dateTime).toLocaleString(undefined, format) : `${Math.floor(seconds / size)} ${unit}`;
    if (time.textContent !== text) time.textContent = text;
    time.title = new Date(time.dateTime).toLocaleString();
  }
}

// Keeps the page's stream open, reconnecting as needed. Each new stream starts from empty content.
async function follow() {
  while (find('login').hidden) {
    const signal = listening.signal;
    const silence = new AbortController();
    let watchdog;
    const heard = () => {
      clearTimeout(watchdog);
      watchdog = setTimeout(() => {
        setState(RECONNECTING);
        silence.abort();
      }, SILENCE_MS_MAX);
    };
    try {
      heard();
      const status = await stream('/live', { at: location.pathname + location.search }, {
        signal: AbortSignal.any([signal, silence.signal]),
        onStart() {
          for (const id of Object.keys(texts)) delete texts[id];
          setState(shownTime() ? 'past' : 'live');
        },
        onLines(steps) {
          heard();
          showSteps(steps);
        },
      });
      if (status === 401) return showLogin('Your session has ended.');
    } catch {
      // The server is unreachable, or the user changed the filter. The next iteration reconnects.
    } finally {
      clearTimeout(watchdog);
    }
    if (signal.aborted) continue;
    setState(RECONNECTING);
    await new Promise(resolve => setTimeout(resolve, 1000));
  }
}

// The search text filters rows and is stored in the URL. The server also matches objects and actions to it.
let typing;
let isEntered = false;
find('find').addEventListener('input', () => {
  isEntered = false;
  clearTimeout(typing);
  typing = setTimeout(() => goTo('q', find('find').value.trim()), 150);
});
find('find').addEventListener('keydown', event => {
  if (event.key !== 'Enter') return;
  // Otherwise the same keystroke would also press the button in the dialog that it opens.
  event.preventDefault();
  isEntered = true;
  openFirstResult();
});
find('find').addEventListener('blur', () => { isEntered = false; });
// Enter may be pressed before the server has responded to the last keystroke.
function openFirstResult() {
  const first = find('found').firstElementChild;
  if (!isEntered || first?.dataset.for !== find('find').value.trim()) return;
  isEntered = false;
  first.querySelector('button, a').click();
}

// Highlights the nodes of the hovered or focused workload on the map.
function highlightNodes() {
  const cells = document.querySelectorAll('.map .cell');
  const workload = document.querySelector('[data-nodes]:hover') ?? document.querySelector('[data-nodes]:focus-within');
  for (const cell of document.querySelectorAll('.lit')) cell.classList.remove('lit');
  for (const place of workload?.dataset.nodes.split(' ') ?? []) cells[place]?.classList.add('lit');
}
for (const kind of ['mouseover', 'mouseleave', 'focusin', 'focusout']) find('map')?.addEventListener(kind, highlightNodes);

// The same shortcuts as k9s.
const keys = { s: '[data-shell]', y: '#yaml summary', r: '#verdict [data-do$=restart]' };
function moveFocus(step) {
  const rows = [...document.querySelectorAll('main .card, main tr')].map(row => row.querySelector('a')).filter(Boolean);
  rows[rows.indexOf(document.activeElement) + step]?.focus();
}

addEventListener('keydown', event => {
  if (document.querySelector('dialog[open]')) return;
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.matches('textarea, select, input:not([type=range], [type=checkbox])')) {
    if (event.key === 'Escape') event.target.blur?.();
    return;
  }
  const tab = document.querySelectorAll('#tabs a')[Number(event.key) - 1];
  const button = keys[event.key] && document.querySelector(keys[event.key]);
  if (event.key === '/' || event.key === ':') find('find').focus();
  else if (event.key === 't') slider.focus();
  else if (button) button.click();
  else if (event.key === 'j' || event.key === 'k') moveFocus(event.key === 'j' ? 1 : -1);
  else if (tab) tab.click();
  else return;
  event.preventDefault();
});

document.addEventListener('click', event => {
  if (!event.target.matches?.('.copy')) return;
  navigator.clipboard?.writeText(event.target.previousElementSibling.textContent);
  event.target.textContent = 'Copied';
});

// Every action first opens a confirmation dialog with its effect and the equivalent shell command.
const dialog = find('ask');
const ACTION_MS_MAX = 30_000;
// These respond only once a release is ready, or a backup is stored.
const APP_ACTION_MS_MAX = 30 * 60_000;
const UNKNOWN = 'The outcome is unknown; check the object before you try again.';
let pending;
function openDialog({ do: name, of, command, number, revision, effect = '', shown }, label) {
  const isEdit = name === 'edit';
  const isVariable = name === 'app-set';
  const hasPlan = name === 'drain' || name === 'revert';
  showNotice('');
  const draft = isEdit ? drafts.get(of) : null;
  pending = { name, of, shown, closing: new AbortController(), revision: Number(revision ?? 0), isPreviewed: !isEdit && !hasPlan,
    before: draft?.before ?? find('yaml')?.querySelector('.yaml')?.textContent };
  find('question').textContent = isVariable ? label : `${label}: ${of.split('/').at(-1)}`;
  find('variable').hidden = find('variable').disabled = !isVariable;
  find('line').textContent = command;
  find('count').hidden = !number;
  find('number').required = Boolean(number);
  find('number').value = number ?? '';
  find('text').hidden = !isEdit;
  find('text').value = isEdit ? draft?.text ?? pending.before : '';
  showResult(draft ? 'This is your unsaved edit. Cancel discards it.' : effect);
  for (const copy of dialog.querySelectorAll('.copy')) copy.textContent = 'Copy';
  find('go').disabled = false;
  find('go').textContent = isEdit ? 'Check' : label;
  dialog.showModal();
  if (number) find('number').select();
  if (isVariable) find('variable-name').focus();
  if (hasPlan) act(true);
}

function showResult(text) {
  find('told').textContent = text;
  find('told').hidden = !text;
}

async function act(isTrial) {
  const now = pending;
  const { name, of, before, revision, shown } = now;
  find('go').disabled = true;
  if (name === 'rollback') showResult('Rolling back. Once started, this continues if you close the dialog.');
  if (name.startsWith('app-')) showResult('In progress. Once started, this continues if you close the dialog.');
  const variable = name === 'app-set' ? { name: find('variable-name').value.trim(), value: find('variable-value').value } : {};
  const isLong = name === 'rollback' || name.startsWith('app-');
  const question = find('question').textContent;
  try {
    // An aborted request is never sent later, even if it still waits for a connection.
    const response = await request('/do', { at: of }, {
      method: 'POST',
      signal: AbortSignal.any([now.closing.signal, AbortSignal.timeout(isLong ? APP_ACTION_MS_MAX : ACTION_MS_MAX)]),
      body: JSON.stringify({ do: name, number: find('count').hidden ? null : find('number').valueAsNumber, isTrial,
        ...variable, revision, shown, before: name === 'edit' ? before : null, after: name === 'edit' ? find('text').value : null }),
    });
    if (now !== pending || !dialog.open) return;
    if (!response.ok) {
      const isText = response.headers.get('Content-Type')?.startsWith('text/plain');
      const reason = (isText && await response.text()) || `The server returned ${response.status}.`;
      // A proxy's error, or a write that timed out.
      return showResult(response.status >= 502 && !isTrial ? `${reason}\n${UNKNOWN}` : reason);
    }
    const { text, isDone, changed } = await response.json();
    showResult(text);
    if (changed) {
      now.shown = changed.shown;
      find('question').textContent = `${changed.label}: ${of.split('/').at(-1)}`;
      find('go').textContent = changed.label;
      find('line').textContent = changed.command;
    } else if (isTrial) {
      now.isPreviewed = true;
      if (name === 'edit') find('go').textContent = 'Save';
    } else if (isDone) {
      if (name === 'edit') drafts.delete(of);
      dialog.close();
      showNotice(text, true);
    } else {
      // A drain continues for as long as its dialog is open.
      setTimeout(() => { if (now === pending && dialog.open) act(false); }, 2000);
      return;
    }
  } catch {
    if (!now.closing.signal.aborted) showResult(`The server is not responding. ${isTrial ? 'Try again.' : UNKNOWN}`);
    else if (!isTrial) showNotice(`${question} was closed before the server responded. ${UNKNOWN}`);
  } finally {
    find('go').disabled = false;
    // A button loses focus while it is disabled.
    if (document.activeElement === document.body) find('go').focus();
  }
}

document.addEventListener('click', event => {
  const button = event.target.closest?.('[data-do]');
  if (button) openDialog(button.dataset, button.textContent);
});
dialog.addEventListener('submit', event => {
  event.preventDefault();
  act(!pending.isPreviewed);
});
dialog.addEventListener('close', () => {
  // This event comes late, so the next action may have opened the dialog again.
  if (dialog.open) return;
  pending.closing.abort();
  find('variable-name').value = find('variable-value').value = '';
});
dialog.addEventListener('cancel', () => pending.closing.abort());
find('leave').addEventListener('click', () => {
  if (pending.name === 'edit') drafts.delete(pending.of);
  pending.closing.abort();
  dialog.close();
});
find('text').addEventListener('input', () => {
  drafts.set(pending.of, { before: pending.before, text: find('text').value });
  pending.isPreviewed = false;
  find('go').textContent = 'Check';
});
find('number').addEventListener('input', () => {
  find('line').textContent = find('line').textContent.replace(/=[^=]*$/, `=${find('number').value}`);
});

find('logout').addEventListener('click', async () => {
  const token = storage.getItem('session');
  storage.removeItem('session');
  const problem = await endSession(token);
  if (problem) alert(`This browser is logged out, but a copy of its session may work until it expires: ${problem}`);
  location.reload();
});
// Opening a login link in an already loaded page changes only the fragment, so force a reload.
addEventListener('hashchange', () => { if (location.hash.includes('.')) location.reload(); });
setInterval(() => {
  showAges(document);
  if (!moving && !playing) showTime();
}, 1000);

// A visit that starts at / goes to the user's first page. Later in that tab, / is the overview.
async function goHome() {
  const isStart = !sessionStorage.getItem('visited');
  sessionStorage.setItem('visited', 'true');
  if (!isStart || location.pathname + location.search !== '/') return;
  const response = await request('/home');
  if (await response.text() === '/apps') location.replace('/apps');
}

const problem = await redeem().catch(() => 'The server is not responding; reload the page.');
session = storage.getItem('session');
if (session) {
  if (problem) showNotice(problem);
  request('/user').then(async response => { if (response.ok) find('user').textContent = await response.text(); }, () => {});
  goHome().catch(() => {});
  follow();
  document.body.dataset.session = 'open';
  dispatchEvent(new Event('session'));
} else {
  showLogin(problem);
}
