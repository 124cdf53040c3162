// The apply page: previews YAML, and then applies exactly the text that was previewed.
import { request } from './requests.js';

const BYTES_MAX = 3 * 1024 * 1024;
const [page, editor, namespace, files, preview, confirm, status, results] = ['apply', 'manifests', 'apply-namespace',
  'apply-files', 'apply-preview', 'apply-confirm', 'apply-status', 'apply-results'].map(id => document.getElementById(id));
const wording = {
  created: { future: 'would be created', past: 'created', badge: 'ok' },
  configured: { future: 'would change', past: 'configured', badge: 'warn' },
  unchanged: { future: 'unchanged', past: 'unchanged', badge: '' },
  rejected: { future: 'would be rejected', past: 'rejected', badge: 'bad' },
};
// Counts edits, so that the response to an earlier text cannot enable Apply.
let version = 0;
// Identifies the preview on the page. The server applies nothing if the objects have changed since.
let shown = '';

function element(name, className, ...children) {
  const node = Object.assign(document.createElement(name), { className });
  node.append(...children);
  return node;
}

function setStatus(text, className = 'soft') {
  Object.assign(status, { textContent: text, className });
}

function allowApply(isAllowed) {
  confirm.disabled = !isAllowed;
  confirm.classList.toggle('primary', isAllowed);
  preview.classList.toggle('primary', !isAllowed);
}

function diffOf(text, outcome) {
  const lines = text.split('\n').map(line => element('div', { '+': 'added', '-': 'removed' }[line[0]] ?? '', line));
  const diff = Object.assign(element('pre', 'diff', ...lines), { tabIndex: 0 });
  return outcome === 'created' ? element('details', '', element('summary', '', 'YAML, with defaults'), diff) : diff;
}

function resultOf({ label, namespace, outcome, messages, address, diff, placement }, tense) {
  const name = address ? Object.assign(element('a', '', label), { href: address }) : label;
  return element('article', 'result',
    element('h3', '', name, ' ', element('span', 'soft', namespace ?? ''), ' ',
      element('span', `badge ${wording[outcome].badge}`, wording[outcome][tense])),
    ...messages.map(message => (outcome === 'rejected' ? element('p', 'bad', message) : element('p', 'warning', message))),
    ...(placement ? [element('p', 'placement', placement)] : []),
    ...(diff ? [diffOf(diff, outcome)] : []));
}

// A user of one namespace does not have to type it.
function defaultNamespace() {
  const visible = [...document.querySelectorAll('#apply-namespaces option')].map(option => option.value);
  if (!namespace.value.trim() && visible.length === 1) [namespace.value] = visible;
  return namespace.value.trim();
}

async function send(action) {
  const sent = ++version;
  let isPreview = action === 'preview';
  allowApply(false);
  results.replaceChildren();
  setStatus(isPreview ? 'Checking…' : 'Applying…');
  try {
    const response = await request('/manifests', { do: action, namespace: defaultNamespace(), shown }, { method: 'POST', body: editor.value });
    const body = await response.text();
    if (isPreview && sent !== version) return;
    if (response.status === 401) return setStatus('Your session has ended. Copy your YAML, and log in again.', 'bad');
    if (!response.ok) return setStatus(body || `The server returned ${response.status}.`, 'bad');
    const { objects, placementError, shown: previewed } = JSON.parse(body);
    const isOutdated = !isPreview && Boolean(previewed);
    isPreview ||= isOutdated;
    shown = previewed ?? '';
    const tense = isPreview ? 'future' : 'past';
    const isRejected = objects.some(({ outcome }) => outcome === 'rejected');
    const counts = Object.entries(wording)
      .map(([outcome, words]) => [objects.filter(one => one.outcome === outcome).length, words[tense]])
      .filter(([count]) => count > 0).map(parts => parts.join(' ')).join(', ');
    if (isOutdated) setStatus(`Nothing was applied, because the objects have changed since the preview. Now: ${counts}.`, 'warn');
    else if (isRejected) setStatus(`${counts}. Resolve the errors, then preview again.`, 'bad');
    else setStatus(isPreview ? `${counts}. Nothing is stored yet.` : `Applied: ${counts}.`, isPreview ? '' : 'fine');
    const rejectedFirst = objects.toSorted((one, other) => (other.outcome === 'rejected') - (one.outcome === 'rejected'));
    results.append(...rejectedFirst.map(one => resultOf(one, tense)));
    if (placementError) results.append(element('p', 'warning', `Pod placement is not shown: ${placementError}.`));
    allowApply(isPreview && sent === version && !isRejected && objects.some(({ outcome }) => outcome !== 'unchanged'));
    status.scrollIntoView({ block: 'nearest' });
  } catch {
    setStatus(isPreview ? 'The server is not responding; try again.'
      : 'The connection was lost, so some objects may have been applied. Preview again to see which.', 'bad');
  }
}

// Editors on Windows also write UTF-16, with a byte order mark.
async function textOf(file) {
  if (file.size > BYTES_MAX) throw new Error(`${file.name} is larger than 3 MiB; use: controlplane apply -f FILE`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.subarray(0, 2).join()] ?? 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`${file.name} is not UTF-8 text; save it as UTF-8`);
  }
}

async function load(list) {
  invalidate();
  try {
    editor.value = (await Promise.all([...list].map(textOf))).join('\n---\n');
    editor.scrollTo(0, 0);
  } catch (error) {
    return setStatus(error.message, 'bad');
  }
  await send('preview');
}

function invalidate() {
  version++;
  allowApply(false);
  results.replaceChildren();
  setStatus('Preview to see what would change.');
}

editor.addEventListener('input', invalidate);
namespace.addEventListener('input', invalidate);
editor.addEventListener('keydown', event => { if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) send('preview'); });
preview.addEventListener('click', () => send('preview'));
confirm.addEventListener('click', () => send('apply'));
document.getElementById('apply-open').addEventListener('click', () => files.click());
files.addEventListener('change', async () => {
  if (files.files.length > 0) await load(files.files);
  files.value = '';
});
for (const kind of ['dragover', 'dragleave', 'drop']) {
  document.addEventListener(kind, event => {
    if (!event.dataTransfer.types.includes('Files')) return;
    event.preventDefault();
    page.classList.toggle('dropping', kind === 'dragover');
    if (kind === 'drop') load(event.dataTransfer.files);
  });
}
page.dataset.ready = '';
