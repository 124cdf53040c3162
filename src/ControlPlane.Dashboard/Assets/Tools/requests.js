// Requests to the dashboard's server.

/** Sends a request with the session's token. */
export const request = (path, query, options) => fetch(`${path}?${new URLSearchParams(query)}`,
  { ...options, headers: { Authorization: `Bearer ${localStorage.getItem('session')}` } });

/** Reads newline-delimited JSON, and calls back with the values of each chunk. */
export async function readLines(body, onLines) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    parseLines(lines, onLines);
  }
}

/** Calls back with the values of lines of JSON. An error in the callback does not end their stream. */
export function parseLines(lines, onLines) {
  try {
    onLines(lines.filter(Boolean).map(line => JSON.parse(line)));
  } catch (error) {
    reportError(error);
  }
}
