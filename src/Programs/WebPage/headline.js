// The sentence at the top of the page: which nodes are missing, and which services are in trouble.
import { capitalize } from './dom.js';
import { cluster, isCutOff, kindOf } from './picture.js';
import { few, list, many } from './words.js';

/** @typedef {import('./grouping.js').Service} Service */

/** As many services are named as in `mbr status`. */
const DOWN_NAMED = 6;

/** The warnings that mean that the cluster, or one service, tolerates fewer failures than it should. */
const REDUNDANCY_KINDS = [
  'link-down', 'link-unbound', 'witness', 'keeper-missing', 'node-unhealthy', 'fence-device', 'resource-no-failover',
  'resource-not-ready', 'copy-behind', 'balancer-server-down',
];

/**
 * @param {Service[]} services
 * @returns {['good' | 'warning' | 'bad', string]}
 */
export function headline(services) {
  if (!cluster.quorum.quorate) return ['bad', `${cluster.asked} has no quorum: no services can run on this node.`];
  const down = cluster.down_services;
  const others = services.filter(service => ![...service.parts, service.copyOf].some(name => down.includes(name)));
  /** @param {(service: Service) => boolean} test */
  const named = test => others.filter(test).map(service => service.worst);
  const cutOff = cluster.nodes.filter(isCutOff).map(node => node.name);
  const away = cluster.nodes.filter(node => node.state !== 'member' && !isCutOff(node)).map(node => node.name);
  const lost = named(service => service.state === 'unknown');
  const unstable = named(service => service.condition === 'unstable' && service.state !== 'unknown');
  const pending = named(service => ['starting', 'stopping', 'blocked', 'failed'].includes(service.state) && !service.isStopped)
    .filter(name => !unstable.includes(name));
  const critical = cluster.problems.find(problem => problem.level === 'critical');
  const quoted = critical ?? cluster.problems.find(problem => kindOf(problem) === 'resource-held-faulty');

  const aboutNodes = [cutOff.length > 0 && `Network partition: ${state(cutOff, 'node', 'cut off')}`, state(away, 'node', 'missing')];
  const aboutServices = [
    lost.length > 0 && `The state of ${few(lost, 'service')} is unknown.`
      || state(pending, 'service', 'not running yet')
      || !down.length && quoted?.text.split(/(?<=\.)\s|\n/)[0],   // Its card has the rest.
    unstable.length > 0 && `${few(unstable, 'service')} ${unstable.length > 1 ? 'have' : 'has'} been failing.`,
  ].filter(Boolean);
  if (down.length) return ['bad', [describeDown(down), ...aboutNodes, ...aboutServices].filter(Boolean).join(' ')];
  if (!aboutNodes.some(Boolean) && !aboutServices.length) return describeWarnings(services);
  const sentences = [...aboutNodes, ...aboutServices, !aboutServices.length && services.length > 0 && `${describeServing(services)}.`];
  return [lost.length || critical ? 'bad' : 'warning', sentences.filter(Boolean).join(' ')];
}

/** @param {string[]} names */
function describeDown(names) {
  const named = names.length > DOWN_NAMED ? [...names.slice(0, DOWN_NAMED), `${names.length - DOWN_NAMED} more`] : names;
  return `DOWN: ${list(named)}.`;
}

/**
 * Returns a sentence such as "n1 and n2 are missing.", or an empty string without names.
 * @param {string[]} names
 * @param {string} noun
 * @param {string} predicate
 */
const state = (names, noun, predicate) => names.length ? `${few(names, noun)} ${names.length > 1 ? 'are' : 'is'} ${predicate}.` : '';

/** @param {Service[]} services */
function describeServing(services) {
  const backup = services.filter(service => service.state === 'backup').map(service => service.worst);
  if (backup.length) return `Another router serves ${few(backup, 'service')}`;
  return services.every(service => service.state === 'running') ? 'All services are running' : 'All enabled services are running';
}

/**
 * @param {Service[]} services
 * @returns {['good' | 'warning', string]}
 */
function describeWarnings(services) {
  const warnings = cluster.problems.filter(problem => problem.level !== 'note');
  if (cluster.state === 'healthy') return ['good', 'The cluster is healthy.'];
  const stopping = services.filter(service => service.state === 'stopping').map(service => service.worst);
  if (stopping.length && warnings.every(problem => kindOf(problem) === 'resource-moving'))
    return ['warning', state(stopping, 'service', 'stopping')];
  const clause = !warnings.length ? 'the cluster is degraded'
    : warnings.every(problem => REDUNDANCY_KINDS.includes(kindOf(problem))) ? 'redundancy is reduced'
    : `${many(warnings.length, 'problem')} ${warnings.length > 1 ? 'need' : 'needs'} attention`;
  return ['warning', services.length ? `${describeServing(services)}, but ${clause}.` : `${capitalize(clause)}.`];
}
