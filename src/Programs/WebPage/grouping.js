// Groups the resources into services, and finds the condition of each. A service is a resource with all that run with it.
import { cluster, kindOf } from './picture.js';

/** @typedef {import('./picture.js').Resource} Resource */
/** @typedef {import('./picture.js').Problem} Problem */
/** @typedef {ReturnType<typeof describeService>} Service */

/** A service with more resources is named after the first ones. */
const PARTS_NAMED = 4;

/** These warnings last between the failures of a resource. */
const FAILURE_KINDS = ['resource-failures', 'resource-checks-fail'];
const RESOURCE_KINDS = /^(resource|copy|balancer|router|hook|replication|firewall|file-system|served)-/;

/**
 * The conditions, the most urgent first. `look` is a CSS class, and `remark` qualifies a state that does not show the condition.
 * @satisfies {Record<string, { shape: import('./icons.js').Shape, look: string, remark?: string }>}
 */
const CONDITIONS = {
  down: { shape: 'bad', look: 'bad', remark: 'faulty' },
  unstable: { shape: 'warning', look: 'warning', remark: 'unstable' },
  blocked: { shape: 'bad', look: 'bad' },
  changing: { shape: 'changing', look: 'changing' },
  attention: { shape: 'warning', look: 'warning' },
  held: { shape: 'held', look: 'held' },
  idle: { shape: 'idle', look: 'idle' },
  recovered: { shape: 'good', look: '', remark: 'failed earlier' },
  running: { shape: 'good', look: '' },
};

/** @typedef {keyof typeof CONDITIONS} Condition */

const BY_URGENCY = /** @type {Condition[]} */ (Object.keys(CONDITIONS));

/** @type {{ picture: import('./picture.js').Picture, services: Service[] } | undefined} */
let grouped;

/** Returns the services of the current picture. The list stays the same object until the next picture. */
export function listServices() {
  if (grouped?.picture !== cluster) {
    const names = new Set(cluster.services.map(each => each.name));
    const [heads, problems] = [cluster.services.filter(each => !names.has(each.with)), listProblems()];
    grouped = { picture: cluster, services: heads.map(head => describeService(head, problems)) };
  }
  return grouped.services;
}

/**
 * Returns the service that has a resource of this name. For the name of a clone, returns its most urgent copy.
 * @param {string} name
 */
export const findService = name => listServices().find(service => service.parts.includes(name))
  ?? listServices().filter(service => service.copyOf === name).sort((one, other) => one.urgency - other.urgency).at(0);

/**
 * Returns the name of the resource that a problem is about, or undefined.
 * @param {Problem} problem
 */
export const findSubject = problem => RESOURCE_KINDS.test(problem.id) ? problem.id.split(':')[1] : undefined;

/** Returns the problems to show. The restart of an unstable resource would add a card for a moment after each crash. */
export function listProblems() {
  const warnings = cluster.problems.filter(problem => problem.level === 'warning');
  const unstable = warnings.filter(problem => FAILURE_KINDS.includes(kindOf(problem))).map(findSubject);
  const restarts = warnings.filter(problem => kindOf(problem) === 'resource-moving' && unstable.includes(findSubject(problem)));
  return cluster.problems.filter(problem => !restarts.includes(problem));
}

/**
 * @param {Resource} head
 * @param {Problem[]} allProblems
 */
function describeService(head, allProblems) {
  const parts = [head];
  for (const part of parts) parts.push(...cluster.services.filter(each => each.with === part.name));
  const names = parts.map(part => part.name);
  const problems = allProblems.filter(problem => names.includes(findSubject(problem) ?? ''));
  const conditions = parts.map(part => getCondition(part, problems.filter(problem => findSubject(problem) === part.name)));
  const urgency = Math.min(...conditions.map(each => BY_URGENCY.indexOf(each)));
  const condition = BY_URGENCY[urgency];
  const isFailing = condition === 'down' || condition === 'unstable';
  const worst = isFailing ? parts[conditions.indexOf(condition)]
    : parts.find(part => ['backup', 'blocked', 'unknown'].includes(part.state)) ?? parts.find(part => part.state !== 'running') ?? head;
  const addresses = parts.map(part => part.address?.split('/')[0]).filter(Boolean);
  return {
    name: head.name,
    label: names.length > PARTS_NAMED ? `${names.slice(0, 2).join(' + ')} + ${names.length - 2} more` : names.join(' + '),
    parts: names,
    worst: worst.name,
    owner: head.owner,
    state: worst.state,
    reason: worst.reason,
    status: describeStatus(worst, parts, condition),
    condition,
    urgency,
    isFailing,
    shape: CONDITIONS[condition].shape,
    look: CONDITIONS[condition].look,
    problems,
    isStopped: worst.stopped,
    needsOperator: parts.some(part => part.needs_operator),
    notReady: parts.flatMap(part => (part.not_ready ?? []).map(each => ({ ...each, part: part.name }))),
    address: addresses.length > 2 ? `${addresses[0]} and ${addresses.length - 1} more` : addresses.join(', '),
    words: [...addresses, ...parts.flatMap(part => [part.name, part.type ?? ''])],
    copy: head.copy,
    copyOf: head.copy_of,
  };
}

/**
 * @param {Resource} resource
 * @param {Problem[]} problems Those about this resource.
 * @returns {Condition}
 */
function getCondition({ state, outlook, held, stopped, needs_operator: needsOperator, not_ready: notReady }, problems) {
  const warnings = problems.filter(problem => problem.level !== 'note');
  const isWaiting = state === 'unknown' || state === 'blocked';
  if (state === 'failed' || !isWaiting && warnings.some(problem => problem.level === 'critical')) return 'down';
  if (warnings.some(problem => FAILURE_KINDS.includes(kindOf(problem)))) return 'unstable';
  if (isWaiting || !stopped && (outlook === 'needs' || needsOperator && state !== 'running')) return 'blocked';
  if (state === 'starting' || state === 'stopping') return 'changing';
  if (warnings.length || needsOperator || notReady?.length) return 'attention';
  if (held) return 'held';
  if (state !== 'running') return 'idle';
  return problems.some(problem => kindOf(problem) === 'resource-failures') ? 'recovered' : 'running';
}

/**
 * Returns a label such as `running`, `running (held)` or `starting (unstable)`.
 * @param {Resource} worst
 * @param {Resource[]} parts
 * @param {Condition} condition
 */
function describeStatus(worst, parts, condition) {
  const style = CONDITIONS[condition];
  const remarks = [
    'remark' in style && worst.state !== 'failed' && style.remark,
    parts.some(part => part.stopped && !['stopped', 'stopping'].includes(part.state)) && 'stopped',
    parts.some(part => part.held) && 'held',
  ].filter(Boolean);
  return remarks.length ? `${worst.state} (${remarks.join(', ')})` : worst.state;
}
