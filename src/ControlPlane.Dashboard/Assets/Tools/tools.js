// Loads the log panel, the apply page and the terminal, each only when it is needed.
function start() {
  if (document.getElementById('lines')) import('./logs.js');
  if (document.getElementById('apply')) import('./apply.js');
  if (location.hash === '#edit') openEditor();
}

// A problem card links to #edit. The button arrives with the page's live content.
function openEditor() {
  const observer = new MutationObserver(attempt);
  observer.observe(document.body, { childList: true, subtree: true });
  attempt();

  function attempt() {
    const button = document.querySelector('[data-do=edit]');
    if (!button) return;
    observer.disconnect();
    history.replaceState(null, '', location.pathname + location.search);
    button.click();
  }
}

document.addEventListener('click', async ({ target }) => {
  const button = target.closest?.('[data-shell]');
  if (!button) return;
  const explanation = document.getElementById('no-libraries');
  if (explanation) return explanation.focus();
  const shell = { ...button.dataset };
  (await import('./terminal.js')).open(shell);
});

if (document.body.dataset.session) start();
else addEventListener('session', start, { once: true });
