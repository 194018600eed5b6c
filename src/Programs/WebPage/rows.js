// The rows of nodes in the diagram. Their places follow from the configuration alone, so that nothing jumps when something happens.
import { $, h } from './dom.js';
import { cluster } from './picture.js';

const NODE_WIDTH_MIN = 150;
const NODE_WIDTH_FOR_LONG_NAMES = 230;
const LONG_NAME_LENGTH = 12;
const SERVICES_PER_NODE = 7;
const SERVICES_PER_LOW_NODE = 4;   // if the nodes need several rows

/** The number of services that are listed below the nodes. */
export const SERVICES_IN_TRAY = 12;

/** @type {Set<string>} The links that were ever named. A daemon that hears no other node names none. */
const links = new Set();

export function listLinks() {
  for (const node of cluster.nodes) for (const link of Object.keys(node.links)) links.add(link);
  return [...links].sort();
}

/**
 * @template Item
 * @param {Item[]} nodes
 * @param {(node: Item, room: number, neighbour: Item | undefined) => unknown} drawNode Gets the number of services that it may list.
 */
export function drawRows(nodes, drawNode) {
  const names = listLinks();
  const hasLongNames = [...cluster.nodes, ...cluster.services].some(each => each.name.length > LONG_NAME_LENGTH);
  const most = Math.max(1, Math.floor($('picture').offsetWidth / (hasLongNames ? NODE_WIDTH_FOR_LONG_NAMES : NODE_WIDTH_MIN)));
  const rowCount = Math.ceil(nodes.length / most);
  const perRow = Math.ceil(nodes.length / rowCount);
  return Array.from({ length: rowCount }, (_, row) =>
    h('div', { class: rowCount > 1 ? 'row low' : 'row', '--columns': perRow, '--links': names.length },
      names.map((link, index) => h('div', { class: 'rail', style: { top: `${16 + index * 10}px` } }, h('span', {}, link))),
      nodes.slice(row * perRow, (row + 1) * perRow)
        .map((node, index, all) => drawNode(node, rowCount > 1 ? SERVICES_PER_LOW_NODE : SERVICES_PER_NODE, all[index - 1]))));
}
