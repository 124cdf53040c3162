// The tab's one SignalR connection, which carries all of its streams.
import { parseLines, readLines, request } from './requests.js';

// The server sends a keep-alive every ten seconds. A host that lost power never closes the connection.
export const SILENCE_MS_MAX = 25_000;
// Some proxies neither pass nor reject a WebSocket.
const UPGRADE_MS_MAX = 15_000;
const PATH = '/hubs/page';

const session = () => localStorage.getItem('session');
let connecting = null;

// SignalR would put the session into the URL, which proxies log.
class SessionSocket extends WebSocket {
  constructor(url) {
    super(url, ['page', session()]);
    setTimeout(() => { if (this.readyState === WebSocket.CONNECTING) this.close(); }, UPGRADE_MS_MAX);
  }
}

async function start(options) {
  const connection = new signalR.HubConnectionBuilder().withUrl(PATH, { ...options, timeout: SILENCE_MS_MAX })
    .withServerTimeout(SILENCE_MS_MAX).configureLogging(signalR.LogLevel.None).build();
  connection.onclose(() => { connecting = null; });
  await connection.start();
  return connection;
}

// Without negotiation, a load balancer need not send two requests to the same server.
const startSocket = () => start({ transport: signalR.HttpTransportType.WebSockets, skipNegotiation: true, WebSocket: SessionSocket });
const startPolling = () => start({ transport: signalR.HttpTransportType.LongPolling, accessTokenFactory: session });

// Returns null if the session has ended.
async function connect() {
  try {
    return await startSocket();
  } catch {
    // A failed WebSocket has no status code, so ask for one until the server is back. Browsers also delay each
    // further WebSocket that fails.
    if (await statusOnceReachable() === 401) return null;
    return await startSocket().catch(startPolling);
  }
}

async function statusOnceReachable() {
  for (;;) {
    const options = { method: 'POST', signal: AbortSignal.timeout(SILENCE_MS_MAX) };
    const response = await request(`${PATH}/negotiate`, { negotiateVersion: 1 }, options).catch(() => null);
    if (response?.status < 500) return response.status;
    await new Promise(resolve => setTimeout(resolve, 1000));
  }
}

// For a build without SignalR's client. Each stream takes one of the browser's six connections to the server.
async function streamOverHttp(path, { at, grep }, { signal, onStart, onLines }) {
  const response = await request(path, grep === null ? { at } : { at, grep }, { signal });
  if (!response.ok) return response.status;
  onStart();
  await readLines(response.body, onLines);
  return response.status;
}

/**
 * Follows a stream until it ends, and returns its HTTP status code. Throws if the connection is lost or the signal
 * aborts. onStart is called before the first onLines.
 */
export async function stream(path, { at, grep = null }, { signal, onStart, onLines }) {
  if (!window.signalR) return streamOverHttp(path, { at, grep }, { signal, onStart, onLines });
  connecting ??= connect().catch(error => {
    connecting = null;
    throw error;
  });
  const connection = await connecting;
  if (!connection) return 401;
  signal.throwIfAborted();
  let hasStarted = false;
  let abort;
  return new Promise((resolve, reject) => {
    const subscription = connection.stream('Follow', path, at, grep).subscribe({
      next({ status, text }) {
        if (status !== 200) return resolve(status);
        if (!hasStarted) onStart();
        hasStarted = true;
        parseLines(text.split('\n'), onLines);
      },
      complete: () => resolve(200),
      error: reject,
    });
    abort = () => {
      subscription.dispose();
      reject(signal.reason);
    };
    signal.addEventListener('abort', abort);
  }).finally(() => signal.removeEventListener('abort', abort));
}
