// Shows a cluster's pods live. When a server goes down, the watch resumes on the next one where it stopped.
const [form, status, table] = ['form', '[role=status]', 'table'].map(selector => document.querySelector(selector));
const pods = new Map();
let resourceVersion = null;
let isDrawScheduled = false;

function onEvent({ type, resourceVersion: revision, object }) {
  resourceVersion = revision;
  if (!object) return; // A BOOKMARK, which ends the snapshot.
  const key = `${object.metadata.namespace}/${object.metadata.name}`;
  if (type === 'DELETED') pods.delete(key);
  else pods.set(key, object);
  scheduleDraw();
}

function scheduleDraw() {
  if (!isDrawScheduled) requestAnimationFrame(draw);
  isDrawScheduled = true;
}

function draw() {
  isDrawScheduled = false;
  table.tBodies[0].replaceChildren();
  for (const key of [...pods.keys()].sort()) {
    const { metadata, spec, status: { phase } } = pods.get(key);
    const row = table.tBodies[0].insertRow();
    // Use textContent, never innerHTML: other people write these objects.
    for (const text of [metadata.namespace, metadata.name, phase, spec.nodeName]) row.insertCell().textContent = text ?? '';
  }
}

// Returns or throws when the stream or the connection ends.
async function watch(server, token, namespace) {
  const connection = new signalR.HubConnectionBuilder()
    .withUrl(`${server}/hubs/watch`, {
      accessTokenFactory: () => token,
      transport: signalR.HttpTransportType.WebSockets,
      withCredentials: false,
    })
    .configureLogging(signalR.LogLevel.None)
    .build();
  try {
    await connection.start();
    status.textContent = resourceVersion ? `Resumed on ${server}` : `Watching ${server}`;
    await new Promise((complete, error) => connection.stream('Watch', { kind: 'Pod', namespace, resourceVersion })
      .subscribe({ next: onEvent, complete, error }));
  } finally {
    await connection.stop();
  }
}

async function follow(servers, token, namespace) {
  for (let attempt = 0; ; attempt++) {
    const server = servers[attempt % servers.length];
    try {
      await watch(server, token, namespace);
    } catch ({ message }) {
      if (/Unauthorized|Forbidden/.test(message)) return `Access denied: ${message}`;
      status.textContent = `Reconnecting: ${server}: ${message}`;
      if (message.includes('Expired:')) {
        // The servers have compacted that revision, so start again with a snapshot.
        resourceVersion = null;
        pods.clear();
        scheduleDraw();
      }
    }
    await new Promise(resolve => setTimeout(resolve, 1000));
  }
}

form.addEventListener('submit', async event => {
  event.preventDefault();
  const { servers, token, namespace } = Object.fromEntries(new FormData(form));
  [form.hidden, table.hidden, resourceVersion] = [true, false, null];
  pods.clear();
  scheduleDraw();
  const urls = servers.split(',').map(server => server.trim().replace(/\/$/, ''));
  status.textContent = await follow(urls, token.trim(), namespace.trim() || null);
  [form.hidden, table.hidden] = [false, true];
});
