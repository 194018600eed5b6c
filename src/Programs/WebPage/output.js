// The recent output of the selected resource. The lines come from a program, so they are never parsed.
import { $, fill, h, rich } from './dom.js';
import { via } from './picture.js';
import { send } from './session.js';

/** @typedef {{ node: string, lines: string[], unavailable: string, failed: boolean }} Output */

const READ_AGAIN_MS = 3000;
const ANSWER_WAIT_MS = 20_000;

/** @type {{ name: string, text: string, staleAt: number } | null} */
let shown = null;

/**
 * Reads the output if it is stale. It is drawn only when it has changed, so that the user can scroll and select its text.
 * @param {string | null} name Null hides the panel.
 */
export async function drawOutput(name) {
  if (name !== shown?.name) {
    shown = name === null ? null : { name, text: '', staleAt: 0 };
    fill($('output'));
  }
  const reading = shown;
  if (!reading || performance.now() < reading.staleAt) return;
  reading.staleAt = Infinity;
  const answer = await send(`output?name=${encodeURIComponent(reading.name)}${via('&')}`, { signal: AbortSignal.timeout(ANSWER_WAIT_MS) });
  reading.staleAt = performance.now() + READ_AGAIN_MS;
  if (shown !== reading || answer.text === reading.text) return;
  reading.text = answer.text;
  drawLines(reading.name, answer.ok ? JSON.parse(answer.text) : { node: '', lines: [], unavailable: answer.text, failed: false });
}

/**
 * @param {string} name
 * @param {Output} output
 */
function drawLines(name, { node, lines, unavailable, failed }) {
  if (!lines.length && !unavailable) return fill($('output'));
  const before = $('output').querySelector('samp');
  const keptScroll = before && before.scrollTop + before.clientHeight < before.scrollHeight - 1 ? before.scrollTop : null;
  const text = h('samp', { class: 'verbatim', tabindex: 0, 'data-name': 'output' }, lines.join('\n'));
  fill($('output'), h('h2', {}, `${failed ? 'Output of the last failed run' : 'Recent output'} of ${name}${node ? ` on ${node}` : ''}`),
    lines.length ? text : h('p', { class: 'dim' }, rich(unavailable)));
  text.scrollTop = keptScroll ?? text.scrollHeight;
}
