// What a draft of the configuration would do: its errors, or its changed lines and a picture of the predicted moves.
import { act, breakable, capitalize, h, rich } from './dom.js';

/** @typedef {{ id: number, name: string, present: boolean, runs: string[] }} PredictedNode */
/** @typedef {{ number: number, added: boolean, text: string }} Line */
/** @typedef {{ name: string, from: number, to: number }} Move */

/**
 * @typedef {object} Forecast With errors, it has nothing else.
 * @property {string[]} errors
 * @property {boolean} unchanged
 * @property {number} version
 * @property {Line[]} lines
 * @property {string[]} consequences
 * @property {string[]} warnings
 * @property {PredictedNode[]} nodes
 * @property {Move[]} moves
 */

const UNMOVED_SHOWN = 8;

/**
 * @param {Forecast} forecast
 * @param {(line: number) => unknown} goToLine
 */
export function drawForecast({ errors, unchanged, lines, consequences, warnings, nodes, moves }, goToLine) {
  if (errors.length) return [h('h3', {}, 'The draft cannot be applied'), h('ul', {}, errors.map(error => drawError(error, goToLine)))];
  if (unchanged) return h('p', {}, 'The draft equals the active configuration.');
  return [
    h('h3', {}, 'Changed lines'), drawLines(lines),
    h('h3', {}, 'Afterwards'),
    nodes.length > 0 && h('div', { class: 'forecast', role: 'group', 'aria-label': 'Predicted placement' }, nodes.map(node => drawNode(node, nodes, moves))),
    nodes.length > 0 && !moves.length && h('p', {}, 'No resource starts, stops or moves.'),
    h('ul', { class: 'consequences' }, consequences.map(text => h('li', {}, rich(capitalize(text)))),
      warnings.map(text => h('li', { class: 'warning' }, rich(`Warning: ${text}`)))),
  ];
}

/** @param {Line[]} lines */
export const drawLines = lines => lines.length
  ? h('table', { class: 'diff' }, lines.map(line => h('tr', { class: line.added ? 'added' : 'removed' },
    h('td', {}, line.number), h('td', {}, line.added ? '+' : '−'), h('td', {}, h('code', {}, line.text)))))
  : h('p', {}, 'No line of the file changes.');

/**
 * @param {string} error Such as `12:3: text`.
 * @param {(line: number) => unknown} goToLine
 */
function drawError(error, goToLine) {
  const [place, line] = error.match(/^(\d+)(?::\d+)?:? */) ?? [''];
  return h('li', { class: 'error' }, rich(capitalize(`${line ? `line ${line}: ` : ''}${error.slice(place.length)}`)),
    line ? h('div', { class: 'acts' }, act(`Go to line ${line}`, () => goToLine(Number(line)))) : null);
}

/**
 * @param {PredictedNode} node
 * @param {PredictedNode[]} nodes
 * @param {Move[]} moves
 */
function drawNode(node, nodes, moves) {
  /** @param {number} id */
  const nameOf = id => nodes.find(each => each.id === id)?.name ?? `node ${id}`;
  const arriving = moves.filter(move => move.to === node.id);
  const leaving = moves.filter(move => move.from === node.id && move.to !== node.id);
  const unmoved = node.runs.filter(name => !arriving.some(move => move.name === name));
  return h('div', { class: `host${node.present ? '' : ' missing'}` }, h('b', {}, breakable(node.name)), !node.present && h('span', {}, 'absent'),
    h('ul', {},
      arriving.map(move => drawResource(move.name, 'came', !move.from ? 'starts' : move.from === move.to ? 'restarts' : `from ${nameOf(move.from)}`)),
      leaving.map(move => drawResource(move.name, 'left', move.to ? `to ${nameOf(move.to)}` : 'stops')),
      unmoved.slice(0, UNMOVED_SHOWN).map(name => drawResource(name, '', '')),
      unmoved.length > UNMOVED_SHOWN && h('li', { class: 'dim' }, `and ${unmoved.length - UNMOVED_SHOWN} more`)));
}

/**
 * @param {string} name
 * @param {string} look
 * @param {string} note
 */
const drawResource = (name, look, note) => h('li', { class: `service ${look}` }, h('span', {}, breakable(name)), note && h('small', {}, note));
