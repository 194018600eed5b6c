// The table of services, with problems first.
import { $, breakable, button, fill, h, rich } from './dom.js';

/**
 * @typedef {object} Row
 * @property {string} name
 * @property {string} label
 * @property {string} state
 * @property {string} node Empty if the service runs nowhere.
 * @property {string} address
 * @property {string} remark
 * @property {number} urgency 0 is down, 1 needs attention, 2 is stopped and 3 is in order.
 * @property {string[]} words What a search finds besides the node.
 */

/** @typedef {{ rows: Row[], nodes: string[], selected: string | null, select: (name: string) => void }} Table */

const URGENCY_CLASSES = ['bad', 'warning', 'idle', ''];
const TITLES = ['Service', 'State', 'Node', 'Address', 'Remarks'];
const byName = new Intl.Collator('en', { numeric: true });
const search = /** @type {HTMLInputElement} */ ($('service-search'));

/** @type {Table | null} */
let shown = null;

search.addEventListener('input', drawRows);

/** @param {string} text */
export function searchServices(text) {
  search.value = text;
  drawRows();
  search.focus();
}

/**
 * Draws the table, unless it already shows these rows. Without rows, it is emptied.
 * @param {Table | null} table
 */
export function drawServices(table) {
  if (table?.rows === shown?.rows && table?.selected === shown?.selected) return;
  shown = table;
  drawRows();
}

function drawRows() {
  if (!shown) return fill($('service-table'));
  const { rows, nodes, selected, select } = shown;
  const terms = search.value.toLowerCase().split(/\s+/).filter(Boolean);
  /**
   * The name of a node finds only that node's services, so that n1 does not find those of n10.
   * @param {Row} row
   */
  const matches = row => terms.every(term => nodes.some(node => node.toLowerCase() === term)
    ? row.node.toLowerCase() === term
    : [row.node, ...row.words].some(word => word.toLowerCase().includes(term)));
  const found = rows.filter(matches).sort((one, other) => one.urgency - other.urgency || byName.compare(one.name, other.name));
  /** @param {Row} row */
  const drawRow = row => h('tr', { class: URGENCY_CLASSES[row.urgency], 'aria-current': row.name === selected },
    h('th', { scope: 'row' }, button(`service ${row.name}`, { onclick: () => select(row.name) }, breakable(row.label))),
    h('td', { class: 'state' }, row.state), h('td', { class: 'short' }, breakable(row.node)), h('td', { class: 'short' }, row.address),
    h('td', { class: 'remark' }, rich(row.remark)));
  $('service-count').textContent = `${terms.length ? `${found.length} of ` : ''}${rows.length} service${rows.length === 1 ? '' : 's'}`;
  fill($('service-table'), found.length
    ? h('table', { class: 'list' }, h('thead', {}, h('tr', {}, TITLES.map(title => h('th', { scope: 'col' }, title)))), h('tbody', {}, found.map(drawRow)))
    : h('p', { class: 'dim' }, rows.length ? 'No service matches the search.' : 'No services are configured.'));
}
