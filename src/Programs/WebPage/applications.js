// Process groups, locks and checkpoints. Applications choose their names, so these are never parsed, not even for quotations.
import { $, capitalize, fill, h, patch } from './dom.js';
import { nameOf, via } from './picture.js';
import { send } from './session.js';

/** @typedef {{ first: { node: number, client: string, detail: string }[], count: number }} Parties */
/** @typedef {{ name: string, members: Parties }} Group */
/** @typedef {{ name: string, holders: Parties, waiters: Parties }} Lock */
/** @typedef {{ name: string, version: string, token: string, bytes: number, value: string, may_be_stale: boolean }} Checkpoint */

const READ_AGAIN_MS = 2000;
const ANSWER_WAIT_MS = 10_000;
const prefix = /** @type {HTMLInputElement} */ ($('prefix'));

const lists = [
  createList('groups', 'Process groups', ['Group', 'Members'], /** @param {Group} group */ group => [drawParties(group.members)]),
  createList('locks', 'Locks', ['Lock', 'Holders', 'Waiters'], /** @param {Lock} lock */ lock => [drawParties(lock.holders), drawParties(lock.waiters)]),
  createList('checkpoints', 'Checkpoints', ['Checkpoint', 'Value', 'Version'], drawCheckpoint),
];

prefix.addEventListener('input', drawApplications);

/** Reads each list again if it is stale, and draws it if it has changed. */
export function drawApplications() {
  for (const refresh of lists) refresh();
}

/**
 * @template {{ name: string }} Item
 * @param {string} id Names the element and the route.
 * @param {string} title
 * @param {string[]} columns
 * @param {(item: Item) => unknown[]} drawCells Returns the content of the cells after the name.
 */
function createList(id, title, columns, drawCells) {
  let last = { prefix: '', text: '', at: -READ_AGAIN_MS };
  let isReading = false;
  fill($(id), h('h2', {}, title), h('p', { class: 'dim' }, 'Loading …'));

  /** @param {{ items: Item[], more: boolean, note: string }} listing */
  const drawListing = ({ items, more, note }) => [
    note ? h('p', { class: 'note' }, note) : null,
    items.length
      ? h('table', { class: 'list' }, h('thead', {}, h('tr', {}, columns.map(column => h('th', { scope: 'col' }, column)))),
        h('tbody', {}, items.map(item => h('tr', {}, h('th', { scope: 'row' }, item.name),
          drawCells(item).map((cell, index) => h('td', { 'data-title': columns[index + 1] }, cell))))))
      : h('p', { class: 'dim' }, last.prefix ? 'No name begins with this text.' : 'There are none.'),
    more && h('p', { class: 'dim' }, `These are the first ${items.length}. Type the beginning of a name to see others.`),
  ];

  return async function refresh() {
    const wanted = prefix.value;
    if (isReading || wanted === last.prefix && performance.now() - last.at < READ_AGAIN_MS) return;
    isReading = true;
    const answer = await send(`${id}?prefix=${encodeURIComponent(wanted)}${via('&')}`, { signal: AbortSignal.timeout(ANSWER_WAIT_MS) });
    isReading = false;
    const isChanged = answer.text !== last.text || wanted !== last.prefix;
    last = { prefix: wanted, text: answer.text, at: performance.now() };
    if (isChanged) patch($(id), h('h2', {}, title), answer.ok ? drawListing(JSON.parse(answer.text)) : h('p', { class: 'note' }, capitalize(answer.text)));
    if (wanted !== prefix.value) refresh();
  };
}

/** @param {Parties} parties */
function drawParties({ first, count }) {
  if (!count) return h('span', { class: 'dim' }, 'none');
  return h('ul', {},
    first.map(({ node, client, detail }) => h('li', {}, h('strong', {}, nameOf(node)), ` ${client}`, detail ? h('div', { class: 'dim' }, detail) : null)),
    count > first.length && h('li', { class: 'dim' }, `and ${count - first.length} more`));
}

/** @param {Checkpoint} checkpoint */
function drawCheckpoint({ value, bytes, version, token, may_be_stale: mayBeStale }) {
  return [
    [h('code', {}, value), h('div', { class: 'dim' }, `${bytes} byte${bytes === 1 ? '' : 's'}`), mayBeStale && h('div', { class: 'note' }, 'may be stale after a loss')],
    [version, h('div', { class: 'dim' }, `token ${token}`)],
  ];
}
