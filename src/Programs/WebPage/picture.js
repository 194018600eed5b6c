// The state of the cluster that the daemon has reported last.

/** @typedef {{ id: number, name: string, state: string, links: Record<string, string> }} ClusterNode */
/** @typedef {{ node: number, code: string, reason: string }} NotReady */
/** @typedef {{ text: string, command: string, on: string }} Remedy */
/** @typedef {{ id: string, level: string, text: string, next: string, command: string, on: string, remedies: Remedy[] }} Problem */

/**
 * @typedef {object} Resource
 * @property {string} name
 * @property {string} type
 * @property {string} state
 * @property {string} outlook
 * @property {number} owner 0 if it is on no node.
 * @property {string} with
 * @property {string} copy_of
 * @property {boolean} stopped
 * @property {boolean} held
 * @property {boolean} needs_operator
 * @property {string} reason
 * @property {string} address
 * @property {NotReady[]} not_ready
 * @property {object | null} copy
 */

/**
 * @typedef {object} Picture The parts of PagePicture.cs that the typed scripts read.
 * @property {string} cluster
 * @property {string} asked The node whose view this is.
 * @property {string} state
 * @property {string[]} down_services The daemon's finding, by the names that users reach.
 * @property {{ quorate: boolean }} quorum
 * @property {ClusterNode[]} nodes
 * @property {Resource[]} services
 * @property {Problem[]} problems
 * @property {number} [via]
 * @property {{ members: number[], quorate: boolean }[]} [partitions] Only the demo, which reads from all nodes, knows the other side.
 */

/** @type {Picture} Undefined until the daemon has responded. Nothing of the cluster is drawn before that. */
export let cluster;

/** @param {Picture} next */
export function setPicture(next) {
  cluster = next;
}

/**
 * Returns the part of a query that names the node on the screen, because the demo reads from several nodes.
 * @param {string} separator
 */
export const via = separator => cluster?.via ? `${separator}via=${cluster.via}` : '';

/** @param {number} id */
export const nameOf = id => cluster.nodes.find(node => node.id === id)?.name ?? `node ${id}`;

export const partitions = () => cluster.partitions ?? [];

/** @param {ClusterNode} node */
export const partitionOf = node => partitions().find(partition => partition.members.includes(node.id));

/** @param {ClusterNode} node */
export const isCutOff = node => node.state !== 'member' && partitionOf(node)?.quorate === false;

/** @param {Problem} problem */
export const kindOf = problem => problem.id.split(':')[0];
