// What a draft of the configuration would do: its errors, or its predicted effect and then its changed lines.
import { act, breakable, capitalize, h, rich, verbatim } from './dom.js';
import { few } from './words.js';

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

const UNMOVED_SHOWN = 4;
const MOVED_SHOWN = 8;

/**
 * @param {Forecast} forecast
 * @param {(line: number) => unknown} goToLine
 */
export function drawForecast({ errors, unchanged, lines, consequences, warnings, nodes, moves }, goToLine) {
  if (errors.length) return [h('h3', {}, 'The draft cannot be applied'), h('ul', {}, errors.map(error => drawError(error, goToLine)))];
  if (unchanged) return h('p', {}, 'The draft equals the active configuration.');
  return [
    h('h3', {}, 'Effect'), nodes.length > 0 && h('p', {}, describeMoves(moves)),
    h('ul', {}, warnings.map(text => h('li', { class: 'warning' }, rich(`Warning: ${text}`)))),
    nodes.length > 0 && h('div', { class: 'forecast', role: 'group', 'aria-label': 'Predicted placement' }, nodes.map(node => drawNode(node, nodes, moves))),
    drawConsequences(consequences),
    h('h3', {}, 'Changed lines'), drawLines(lines),
  ];
}

/** @param {Move[]} moves */
function describeMoves(moves) {
  /** @param {Move} move */
  const classify = ({ from, to }) =>
    !from && !to ? 'cannot start' : !to ? 'will stop' : !from ? 'will start' : from === to ? 'will restart' : 'will move';
  const counts = ['cannot start', 'will stop', 'will restart', 'will move', 'will start'].flatMap(predicate => {
    const names = moves.filter(move => classify(move) === predicate).map(move => move.name);
    return names.length ? [`${few(names, 'resource')} ${predicate}.`] : [];
  });
  return counts.length ? h('b', {}, counts.join(' ')) : 'No resource starts, stops or moves.';
}

/** @param {string[]} consequences Their reasons may quote a program. */
const drawConsequences = consequences =>
  h('ul', { class: 'consequences' }, consequences.map(text => h('li', {}, verbatim(capitalize(text)))));

/** @param {Line[]} lines */
export const drawLines = lines => lines.length
  ? h('div', { class: 'bounded' }, h('table', { class: 'diff' }, lines.map(line => h('tr', { class: line.added ? 'added' : 'removed' },
    h('td', {}, line.number), h('td', {}, line.added ? '+' : '−'), h('td', {}, h('code', {}, line.text))))))
  : h('p', {}, 'No line of the file changes.');

/**
 * @param {string} error Such as `12:3: text`.
 * @param {(line: number) => unknown} goToLine
 */
function drawError(error, goToLine) {
  const [place, line] = error.match(/^(\d+)(?::\d+)?:? */) ?? [''];
  // An error without a line is a refusal by the nodes, which may quote a program.
  return h('li', { class: 'error' }, line ? rich(`Line ${line}: ${error.slice(place.length)}`) : verbatim(capitalize(error)),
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
  const changed = [
    ...arriving.map(move =>
      drawResource(move.name, 'came', !move.from ? 'starts' : move.from === move.to ? 'restarts' : `from ${nameOf(move.from)}`)),
    ...leaving.map(move => drawResource(move.name, 'left', move.to ? `to ${nameOf(move.to)}` : 'stops')),
  ];
  return h('div', { class: `host${node.present ? '' : ' missing'}` }, h('b', {}, breakable(node.name)), !node.present && h('span', {}, 'absent'),
    h('ul', {},
      changed.slice(0, MOVED_SHOWN),
      changed.length > MOVED_SHOWN && h('li', {}, `and ${changed.length - MOVED_SHOWN} more changes`),
      unmoved.slice(0, UNMOVED_SHOWN).map(name => drawResource(name, '', '')),
      unmoved.length > UNMOVED_SHOWN && h('li', { class: 'dim' }, `and ${unmoved.length - UNMOVED_SHOWN} more`)));
}

/**
 * @param {string} name
 * @param {string} look
 * @param {string} note
 */
const drawResource = (name, look, note) => h('li', { class: `service ${look}` }, h('span', {}, breakable(name)), note && h('small', {}, note));
