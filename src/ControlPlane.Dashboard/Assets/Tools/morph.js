// Patches one DOM tree to match another in place, preserving focus, open details and text selection.

function copyAttributes(now, next) {
  for (const name of next.getAttributeNames()) {
    if (now.getAttribute(name) !== next.getAttribute(name)) now.setAttribute(name, next.getAttribute(name));
  }
  for (const name of now.getAttributeNames()) {
    if (!next.hasAttribute(name) && !(now.nodeName === 'DETAILS' && name === 'open')) now.removeAttribute(name);
  }
}

// A row, a link or a button is reused only for the same object, so that a key press never reaches another one.
function keyOf(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeName;
  const link = node.matches('tr, li, article, .tiles > div, .chips > span') ? node.querySelector('a') : node;
  const { key, do: action, of, revision, shell, container } = node.dataset;
  const role = node.nodeName === 'DIV' ? node.className : '';
  return [node.nodeName, role, key, action, of, revision, shell, container, link?.getAttribute('href')?.split('?')[0]].join();
}

function patchChildren(now, next) {
  const unused = new Map();
  for (const old of [...now.childNodes].reverse()) {
    const key = keyOf(old);
    if (!unused.has(key)) unused.set(key, []);
    unused.get(key).push(old);
  }
  const children = [...next.childNodes].map(child => patch(unused.get(keyOf(child))?.pop(), child));
  for (const old of [...unused.values()].flat()) old.remove();
  let place = now.firstChild;
  for (const child of children) {
    // Moving an element would reset its scroll position, so the white space before it moves instead.
    while (child.parentNode === now && child.nodeType === Node.ELEMENT_NODE && place.nodeType === Node.TEXT_NODE) {
      place = place.nextSibling;
    }
    if (child === place) place = place.nextSibling;
    else now.insertBefore(child, place);
  }
}

function patch(old, next) {
  if (!old) return next;
  if (old.isEqualNode(next)) return old;
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.data = next.data;
    return old;
  }
  copyAttributes(old, next);
  // A chart's content belongs to charts.js.
  if (!old.hasAttribute('data-plot')) patchChildren(old, next);
  return old;
}

/** Makes the children of an element match those of a fragment. */
export function morph(now, next) {
  const focused = document.activeElement;
  patchChildren(now, next);
  if (focused.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true });
}
