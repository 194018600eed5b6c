// The table of services, with problems first.
import { $, breakable, button, fill, h, patch, verbatim } from './dom.js';
import { icon } from './icons.js';
import { compareNames } from './words.js';

/** @typedef {import('./grouping.js').Service} Service */
/** @typedef {{ service: Service, node: string, remark: string }} Row The node is empty if the service runs nowhere. */
/** @typedef {{ rows: Row[], nodes: string[], selected: string | null, select: (service: Service) => void }} Table */

const TITLES = ['Service', 'State', 'Node', 'Address', 'Remarks'];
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
    : [row.node, row.service.status, ...row.service.words].some(word => word.toLowerCase().includes(term)));
  const found = rows.filter(matches)
    .sort(({ service: one }, { service: other }) => one.urgency - other.urgency || compareNames(one.name, other.name));
  /** @param {Row} row */
  const drawRow = ({ service, node, remark }) => h('tr', { class: service.look, 'data-key': service.name, 'aria-current': service.name === selected },
    h('th', { scope: 'row' }, button(`service ${service.name}`, { onclick: () => select(service) }, breakable(service.label))),
    h('td', { class: 'state' }, h('span', { class: 'status' }, icon(service.shape), service.status)),
    h('td', { class: 'short' }, breakable(node)), h('td', { class: 'short' }, service.address),
    h('td', { class: 'remark' }, remark && verbatim(remark)));
  $('service-count').textContent = `${terms.length ? `${found.length} of ` : ''}${rows.length} service${rows.length === 1 ? '' : 's'}`;
  patch($('service-table'), found.length
    ? h('table', { class: 'list' }, h('thead', {}, h('tr', {}, TITLES.map(title => h('th', { scope: 'col' }, title)))), h('tbody', {}, found.map(drawRow)))
    : h('p', { class: 'dim' }, rows.length ? 'No service matches the search.' : 'No services are configured.'));
}
