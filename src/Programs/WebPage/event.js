// The sentence of one event of the history.
import { clock, rich, verbatim } from './dom.js';
import { span } from './words.js';

/**
 * @typedef {object} HistoryEvent The fields of PageEvent.cs.
 * @property {number} at
 * @property {string} position
 * @property {string} kind
 * @property {string} text
 * @property {string} reason
 * @property {boolean} failure
 * @property {number} silent_ms
 * @property {boolean} learned_late
 * @property {number} repeat_count
 * @property {number} first_at
 */

/**
 * Only the events of operators quote commands.
 * @param {HistoryEvent} event
 */
export const describeEvent = event => [
  event.kind === 'operator' ? rich(event.text) : verbatim(event.text),
  event.silent_ms > 0 && `, downtime ${span(event.silent_ms)}`,
  event.repeat_count > 1 && ` (${event.repeat_count} failures since ${clock(event.first_at)})`,
  event.learned_late && ' (learned on joining)',
];
