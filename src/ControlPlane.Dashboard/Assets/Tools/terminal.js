// A terminal in a container. Each message starts with a channel byte, as in Kubernetes' v5.channel.k8s.io.
import { FitAddon } from './addon-fit.mjs';
import { Terminal } from './xterm.mjs';

const [INPUT, STATUS, RESIZE] = [0, 3, 4];
// A large paste is sent in several messages.
const MESSAGE_BYTES_MAX = 16 * 1024;
const dialog = document.getElementById('shell');
const [line, host, status, leave] = ['code', '#terminal', '[role=status]', '.leave'].map(part => dialog.querySelector(part));

await new Promise(resolve => document.head.append(
  Object.assign(document.createElement('link'), { rel: 'stylesheet', href: '/tools/xterm.css', onload: resolve, onerror: resolve })));

// xterm.js writes <style> elements and style attributes, which the Content Security Policy blocks. While a terminal
// is open, the document creates elements that make the same changes through the CSSOM, which the policy allows.
// The option documentOverride would not cover the scrollbar's styles.
const createPlain = document.createElement.bind(document);
function createElement(name) {
  if (name === 'span') return Object.assign(createPlain(name), { setAttribute });
  if (name !== 'style') return createPlain(name);
  const sheet = new CSSStyleSheet();
  document.adoptedStyleSheets.push(sheet);
  return Object.defineProperties(createPlain('template'), {
    textContent: { set: rules => sheet.replaceSync(rules) },
    remove: { value: () => { document.adoptedStyleSheets = document.adoptedStyleSheets.filter(one => one !== sheet); } },
  });
}

function setAttribute(name, value) {
  if (name === 'style') this.style.cssText = value;
  else Element.prototype.setAttribute.call(this, name, value);
}

function connect(terminal, at, container) {
  const address = `${location.origin.replace('http', 'ws')}/shell?${new URLSearchParams({ at, container })}`;
  const socket = new WebSocket(address, ['shell', localStorage.getItem('session')]);
  socket.binaryType = 'arraybuffer';
  const opened = new Promise(resolve => socket.addEventListener('open', resolve));
  async function send(channel, bytes) {
    await opened;
    for (let at = 0; at < bytes.length && socket.readyState === WebSocket.OPEN; at += MESSAGE_BYTES_MAX) {
      socket.send(new Uint8Array([channel, ...bytes.subarray(at, at + MESSAGE_BYTES_MAX)]));
    }
  }
  const encode = text => new TextEncoder().encode(text);
  const sendSize = () => send(RESIZE, encode(JSON.stringify({ Width: terminal.cols, Height: terminal.rows })));
  sendSize();
  terminal.onResize(sendSize);
  terminal.onData(text => send(INPUT, encode(text)));
  terminal.onBinary(text => send(INPUT, Uint8Array.from(text, character => character.charCodeAt(0))));
  let reason = '';
  socket.onmessage = ({ data }) => {
    const bytes = new Uint8Array(data);
    if (bytes[0] !== STATUS) terminal.write(bytes.subarray(1));
    else reason = JSON.parse(new TextDecoder().decode(bytes.subarray(1))).message ?? '';
  };
  socket.onclose = () => {
    status.textContent = `The shell has exited. ${reason}`;
    leave.textContent = 'Close';
    leave.focus();
  };
  return socket;
}

export function open({ shell, container, command }) {
  if (dialog.open) return;
  line.textContent = command;
  status.textContent = 'Ctrl+] also disconnects.';
  leave.textContent = 'Disconnect';
  dialog.showModal();
  document.createElement = createElement;
  const terminal = new Terminal({
    fontFamily: getComputedStyle(host).fontFamily, fontSize: 13, scrollback: 5000,
    minimumContrastRatio: 4.5, theme: { background: '#0f1214', foreground: '#e6e8eb' },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(host);
  fit.fit();
  const resizing = new ResizeObserver(() => fit.fit());
  resizing.observe(host);
  // Escape and Tab belong to the program in the terminal, so the keyboard needs another way out.
  terminal.attachCustomKeyEventHandler(event => {
    if (!event.ctrlKey || event.key !== ']') return true;
    dialog.close();
    return false;
  });
  const socket = connect(terminal, shell, container);
  terminal.focus();
  dialog.addEventListener('close', () => {
    socket.onclose = socket.onmessage = null;
    socket.close();
    resizing.disconnect();
    terminal.dispose();
    delete document.createElement;
  }, { once: true });
}

leave.addEventListener('click', () => dialog.close());
