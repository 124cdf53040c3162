// A line-oriented shell in a container. Each message starts with a channel byte, as in Kubernetes' v5.channel.k8s.io.
const [INPUT, STATUS] = [0, 3];
const CHARACTERS_MAX = 200_000;
const cursorMoves = /\x1b\[[0-9;?]*[a-zA-Z]|\r/g;
const dialog = document.getElementById('shell');
const [line, screen, input, leave] = ['code', 'pre', 'input', '.leave'].map(part => dialog.querySelector(part));
let socket;
let opened;

function show(text) {
  screen.textContent = (screen.textContent + text).replace(cursorMoves, '').slice(-CHARACTERS_MAX);
  screen.scrollTop = screen.scrollHeight;
}

async function send(text) {
  (await opened).target.send(new Uint8Array([INPUT, ...new TextEncoder().encode(text)]));
}

function open({ shell, container, command }) {
  const address = `${location.origin.replace('http', 'ws')}/shell?${new URLSearchParams({ at: shell, container })}`;
  const decoder = new TextDecoder();
  socket = new WebSocket(address, ['shell', localStorage.getItem('session')]);
  socket.binaryType = 'arraybuffer';
  opened = new Promise(resolve => { socket.onopen = resolve; });
  socket.onmessage = ({ data }) => {
    const bytes = new Uint8Array(data);
    const text = decoder.decode(bytes.subarray(1), { stream: true });
    show(bytes[0] === STATUS ? JSON.parse(text).message ?? '' : text);
  };
  socket.onclose = () => show('\nThe shell has exited.');
  line.textContent = command;
  screen.textContent = '';
  dialog.showModal();
}

document.addEventListener('click', ({ target }) => { if (target.dataset?.shell) open(target.dataset); });
dialog.addEventListener('submit', event => {
  event.preventDefault();
  send(`${input.value}\n`);
  input.value = '';
});
input.addEventListener('keydown', ({ ctrlKey, key }) => {
  if (ctrlKey && key === 'c' && input.selectionStart === input.selectionEnd) send('\x03');
});
leave.addEventListener('click', () => dialog.close());
dialog.addEventListener('close', () => {
  socket.onclose = null;
  socket.close();
});
