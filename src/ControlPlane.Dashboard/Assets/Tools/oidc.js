// The authorization code flow with PKCE. The secrets are in session storage, because a cookie would also be sent to
// the host's other ports.
const random = () => Array.from(crypto.getRandomValues(new Uint8Array(32)), byte => byte.toString(16).padStart(2, '0')).join('');

async function post(fields) {
  const response = await fetch('/oidc', { method: 'POST', body: new URLSearchParams({ origin: location.origin, ...fields }) });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

function start() {
  const login = { state: random(), verifier: random() };
  sessionStorage.setItem('oidc', JSON.stringify(login));
  return post(login);
}

async function finish(query) {
  const login = JSON.parse(sessionStorage.getItem('oidc'));
  sessionStorage.removeItem('oidc');
  history.replaceState(null, '', '/oidc');
  if (!login || login.state !== query.get('state')) throw new Error('it was not started in this tab');
  if (query.has('error')) throw new Error(query.get('error_description') ?? query.get('error'));
  return `/#${await post({ code: query.get('code'), verifier: login.verifier })}`;
}

try {
  const query = new URLSearchParams(location.search);
  location.replace(await (query.has('code') || query.has('error') ? finish(query) : start()));
} catch (error) {
  document.getElementById('reason').textContent = `The login failed: ${error.message}. Reload the page to try again.`;
}
