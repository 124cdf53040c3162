// Converts a line of terminal output to styled spans. Escape sequences other than colors and emphasis are dropped.
const sequence = /\x1b(?:\[([0-?]*)[ -/]*([@-~])|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~]?)/g;
const controls = /[\x00-\x08\x0b-\x1f\x7f]/g;
const basic = ['#555', '#d22', '#2a2', '#ca0', '#36e', '#c3c', '#1ab', '#bbb'];

function indexed(index) {
  if (index < 16) return basic[index % 8];
  if (index >= 232) return `rgb(${Array(3).fill(8 + 10 * (index - 232)).join(' ')})`;
  const level = step => (step ? 55 + 40 * step : 0);
  return `rgb(${[36, 6, 1].map(size => level(Math.floor((index - 16) / size) % 6)).join(' ')})`;
}

// Consumes the arguments of code 38 or 48.
const extended = codes => (codes.shift() === 5 ? indexed(codes.shift() ?? 0) : `rgb(${codes.splice(0, 3).join(' ')})`);

function restyle(before, parameters) {
  let style = { ...before };
  const codes = parameters.replace('::', ':').split(/[;:]/).map(Number);
  while (codes.length > 0) {
    const code = codes.shift();
    if (code === 0) style = {};
    else if (code === 1 || code === 22) style.bold = code === 1;
    else if (code === 3 || code === 23) style.italic = code === 3;
    else if (code === 4 || code === 24) style.underline = code === 4;
    else if (code === 38) style.color = extended(codes);
    else if (code === 48) style.background = extended(codes);
    else if ((code >= 30 && code <= 39) || (code >= 90 && code <= 97)) style.color = basic[code % 10];
    else if ((code >= 40 && code <= 49) || (code >= 100 && code <= 107)) style.background = basic[code % 10];
  }
  return style;
}

/** Returns [{text, color, background, bold, italic, underline}]. Styles do not carry over to the next line. */
export function parse(line) {
  // A progress bar redraws its line after each carriage return.
  const last = line.split('\r').findLast(part => part.replace(sequence, '')) ?? '';
  const spans = [];
  let style = {};
  let end = 0;
  const add = text => text && spans.push({ ...style, text: text.replace(controls, '') });
  for (const match of last.matchAll(sequence)) {
    add(last.slice(end, match.index));
    end = match.index + match[0].length;
    if (match[2] === 'm') style = restyle(style, match[1]);
  }
  add(last.slice(end));
  return spans;
}

export const plain = spans => spans.map(span => span.text).join('');
