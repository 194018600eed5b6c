// The text of the configuration file, with line numbers.
import { h } from './dom.js';

/**
 * @param {string} text
 * @param {(text: string) => void} changed Gets the text with LF at the end of each line.
 */
export function drawFile(text, changed) {
  const numbers = h('textarea', { class: 'numbers', readonly: '', tabindex: -1, 'aria-hidden': 'true', wrap: 'off' });
  const area = h('textarea', { 'aria-label': 'The configuration file', spellcheck: 'false', wrap: 'off', oninput: takeInput, onscroll: align });

  function align() {
    numbers.scrollTop = area.scrollTop;
  }

  function drawNumbers() {
    const count = area.value.split('\n').length;
    numbers.cols = `${count}`.length + 1;
    numbers.value = `${Array.from({ length: count }, (_, index) => index + 1).join('\n')}\n\n`;   // The text may have a scroll bar below it.
    align();
  }

  function takeInput() {
    drawNumbers();
    changed(area.value);
  }

  /** @param {number} [number] The line to select. */
  function focus(number) {
    area.focus();
    if (!number) return;
    const lines = area.value.split('\n');
    const start = lines.slice(0, number - 1).reduce((sum, line) => sum + line.length + 1, 0);
    area.setSelectionRange(start, start + (lines[number - 1]?.length ?? 0));
    area.scrollTop = area.scrollHeight * number / lines.length - area.clientHeight / 2;
  }

  area.value = text;
  area.setSelectionRange(0, 0);
  drawNumbers();
  return { element: h('div', { class: 'file' }, numbers, area), focus };
}
