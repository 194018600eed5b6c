// A command of the product, as a button that copies it.
import { announce, button, h } from './dom.js';
import { redraw } from './pacing.js';

const RESULT_SHOWN_MS = 2000;

/** @type {{ text: string, at: number, result: string } | null} The last use of such a button. */
let copied = null;

/** @param {string} text */
export function command(text) {
  const label = copied?.text === text && performance.now() - copied.at < RESULT_SHOWN_MS ? copied.result : 'copy';
  return button(`copy ${text}`, { class: 'command', title: 'copy', onclick: () => copy(text) },
    h('code', {}, text), h('small', { class: 'dim' }, label));
}

/**
 * navigator.clipboard exists only with HTTPS and on localhost, and the user can deny it.
 * @param {string} text
 */
async function copy(text) {
  const isCopied = navigator.clipboard
    ? await navigator.clipboard.writeText(text).then(() => true, () => copyBySelection(text))
    : copyBySelection(text);
  copied = { text, at: performance.now(), result: isCopied ? 'copied' : 'the browser blocked copying' };
  announce(copied.result);
  redraw();
}

/** @param {string} text */
function copyBySelection(text) {
  const focused = document.activeElement;
  const field = h('textarea', { readonly: '', style: { position: 'fixed', top: '0', opacity: '0' } }, text);
  document.body.append(field);
  field.select();
  const isCopied = document.execCommand('copy');
  field.remove();
  if (focused instanceof HTMLElement) focused.focus({ preventScroll: true });
  return isCopied;
}
