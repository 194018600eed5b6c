// The page for people. It draws what the daemon says and decides nothing: also "what if" is answered by the cluster's own rules.
// Text from the cluster is only ever set as text, so that no name, reason or last line of a program can become markup.
import { drawAccount, drawRefusal } from './account.js';
import { connectApplications, drawApplications } from './applications.js';
import { closeNotice, connectDetails, drawDetails, drawNotice, drawServerAction, expireDetails, hasNotice, run } from './details.js';
import { $, breakable, button, clock, fill, findControl, h, plain, put, rich } from './dom.js';
import { connectEditor, refreshForecast } from './editor.js';
import { drawServices, searchServices } from './services.js';
import { may, refresh, refusal, request, session, start } from './session.js';
import { connectViews, showView, view } from './views.js';

const OLD_AFTER_MS = 3000;          // without a beat of the daemon its picture is old
const POLL_MS = 500;
const POLL_WAIT_MS = 10_000;        // a request on a dead connection is given up after this time
const DRAW_AGAIN_MS = 900;          // an unchanged state is redrawn at this interval, to update the times shown
const MOVED_FOR_MS = 10 * 60_000;   // so long a service is marked that has moved
const COPIED_FOR_MS = 2000;         // how long a copy button shows its result
const NODE_WIDTH_MIN = 150;
const NODE_WIDTH_FOR_LONG_NAMES = 230;
const LONG_NAME_LENGTH = 12;
const LONG_HEADLINE_LENGTH = 70;
const LIST_LENGTH_MAX = 48;         // a longer list of names is counted instead, where space is short
const PARTS_NAMED = 4;              // a service with more resources is named after the first ones
const SERVICES_PER_NODE = 7;        // a node with more links to the table
const SERVICES_PER_LOW_NODE = 4;    // the same if the nodes need several rows
const PROBLEMS_SHOWN = 2;           // further problems are folded, so that the what-if panel stays in view
const PAST_AFTER_MS = 1500;           // what has just happened is written down by then

let cluster = null;                 // the last picture
let ages = { now: 0, since_ms: {} };
let heard = 0;                      // when the last beat came, by this browser's clock
let selected = null;                // "node/2" or "service/web"
let selectedPart = null;            // the resource of the selected service whose details are shown
let game = null;                    // what somebody supposes, with its answer
const networks = new Set();         // a daemon that hears nobody names none, and machines stay where they are
let events = [];                    // what happened, the oldest first
let past = null;                    // the cluster after one of them, in place of now
let outlook = null;                 // what the loss of each node would do or, without quorum, its return; null until simulated
let showsAllProblems = false;
let wantedVia = null;               // in the demo: the node from which the user chose to view a partition
let refused = '';                   // why the server does not report the state
let drawnAt = 0;
let grouped = null;                 // the services of the last picture, and their rows in the table
let copied = null;                  // the last use of a copy button: { text, at, result }
const moved = new Map();            // service -> { from, at }: seen since this page is open

// The demo reads from several nodes. Ask the one whose state is on the screen.
const via = separator => cluster?.via ? `${separator}via=${cluster.via}` : '';

// ---------- building elements

// A state has a shape of its own: disc with a tick, triangle, octagon with a cross, disc with a question mark.
const SHAPES = {
  good: ['--good', 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z', 'M4.6 8.3 7 10.7 11.5 5.6'],
  here: ['--rail', 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z', 'M4.6 8.3 7 10.7 11.5 5.6'],
  warning: ['--warn-line', 'M8 1.2 15.4 14.6H.6Z', 'M8 6v4M8 12v.6'],
  bad: ['--bad-line', 'M5 1h6l4 4v6l-4 4H5l-4-4V5Z', 'M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6'],
  unknown: ['--rail', 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z', 'M6 6.2a2 2 0 1 1 2 2.2v1.1M8 11.6v.6'],
};
function icon(kind) {
  const [colour, ground, sign] = SHAPES[kind];
  const svg = (tag, attributes, ...children) => put(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
  return svg('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': 'true' },
    svg('path', { d: ground, fill: `var(${colour})` }),
    svg('path', { d: sign, fill: 'none', stroke: 'var(--panel)', 'stroke-width': 1.9, 'stroke-linecap': 'round' }));
}

// ---------- words

const list = names => names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
const many = (count, word) => `${count} ${word}${count === 1 ? '' : 's'}`;
const few = (names, word) => names.length > 1 && list(names).length > LIST_LENGTH_MAX ? many(names.length, word) : list(names);
const are = names => names.length > 1 ? 'are' : 'is';
const sentence = text => /[.!?]$/.test(text) ? text : `${text}.`;
function span(ms) {
  if (ms < 9950) return `${(ms / 1000).toFixed(1)}\u00a0s`;
  if (ms < 60_000) return `${Math.round(ms / 1000)}\u00a0s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)}\u00a0min`;
  return ms < 86_400_000 ? `${Math.floor(ms / 3_600_000)} h ${Math.floor(ms / 60_000) % 60} min` : many(Math.floor(ms / 86_400_000), 'day');
}
const nameOf = id => cluster.nodes.find(node => node.id === id)?.name ?? `node ${id}`;
const partitions = () => cluster.partitions ?? [];   // only the demo, which reads from all nodes, knows the other side
const partitionOf = node => partitions().find(partition => partition.members.includes(node.id));
const isCutOff = node => node.state !== 'member' && partitionOf(node)?.quorate === false;
const isOld = () => performance.now() - heard > OLD_AFTER_MS;

// A service is what runs with nothing else, and all that runs with it.
function services() {
  if (grouped?.cluster !== cluster) grouped = { cluster, all: groupResources() };
  return grouped.all;
}

function groupResources() {
  return cluster.services.filter(each => !cluster.services.some(other => other.name === each.with)).map(first => {
    const parts = [first];
    for (const part of parts) parts.push(...cluster.services.filter(each => each.with === part.name));
    const worst = parts.find(part => ['backup', 'failed', 'blocked', 'unknown'].includes(part.state)) ?? parts.find(part => part.state !== 'running') ?? first;
    const intent = [parts.some(part => part.stopped && !['stopped', 'stopping'].includes(part.state)) && 'stopped', parts.some(part => part.held) && 'held'].filter(Boolean).join(', ');
    const notReady = parts.flatMap(part => (part.not_ready ?? []).map(each => ({ ...each, part: part.name })));
    const addresses = parts.map(part => part.address?.split('/')[0]).filter(Boolean);
    const label = parts.length > PARTS_NAMED ? `${parts.slice(0, 2).map(part => part.name).join(' + ')} + ${parts.length - 2} more` : parts.map(part => part.name).join(' + ');
    const address = addresses.length > 2 ? `${addresses[0]} and ${addresses.length - 1} more` : addresses.join(', ');
    return { name: first.name, address, words: [...addresses, ...parts.flatMap(part => [part.name, part.type ?? ''])], copy: first.copy, isCopy: Boolean(first.copy_of), parts: parts.map(part => part.name), notReady, intent: intent && ` (${intent})`, label, owner: first.owner, state: worst.state, reason: worst.reason, needsOperator: parts.some(part => part.needs_operator), worst: worst.name };
  });
}

// 0 is down, 1 needs attention, 2 is stopped and 3 is in order.
function urgencyOf(service) {
  if (service.needsOperator || ['failed', 'blocked', 'unknown'].includes(service.state)) return 0;
  if (['starting', 'stopping'].includes(service.state) || service.intent || service.notReady.length || problemOf(service)) return 1;
  return service.state === 'running' ? 3 : 2;
}
const problemOf = service => cluster.problems.find(problem => problem.level !== 'note' && service.parts.includes(problem.id.split(':')[1]) && !problem.id.startsWith('node-'));

function describeRow(service) {
  const unready = [...new Set(service.notReady.map(each => nameOf(each.node)))];
  const remark = service.state !== 'running' && service.reason ? service.reason : problemOf(service)?.text.split('\n')[0]
    ?? (unready.length ? `not ready: ${few(unready, 'node')}` : service.copy ? describeCopy(service.copy) : '');
  const state = service.state + service.intent;
  return { name: service.name, label: service.label, state, node: service.owner ? nameOf(service.owner) : '', address: service.address, remark, urgency: urgencyOf(service), words: [state, ...service.words] };
}

function drawTable(all) {
  $('services').classList.toggle('old', isOld());
  drawServices(view !== 'services' ? null : {
    rows: grouped.rows ??= all.map(describeRow), nodes: cluster.nodes.map(node => node.name), selected: selected?.startsWith('service/') ? selected.slice('service/'.length) : null, select: name => select(`service/${name}`),
  });
}

function showTable(search) {
  showView('services');
  searchServices(search);
}

// ---------- the head: is anybody without service, and may one go on sleeping?

function headline(all) {
  const away = cluster.nodes.filter(node => node.state !== 'member' && !isCutOff(node)).map(node => node.name);
  const cutOff = cluster.nodes.filter(isCutOff).map(node => node.name);
  const named = is => all.filter(is).map(service => service.worst);
  const lost = named(service => service.state === 'unknown');
  const sick = named(service => service.state !== 'unknown' && (service.needsOperator || service.state === 'failed'));
  const between = named(service => !service.needsOperator && ['starting', 'stopping', 'blocked'].includes(service.state));
  const stopped = named(service => service.state === 'stopped');
  const backup = named(service => service.state === 'backup');
  const rest = backup.length ? `Another router serves ${few(backup, 'service')}` : `All services are running${stopped.length ? ` except ${few(stopped, 'stopped service')}` : ''}`;
  const critical = cluster.problems.find(problem => problem.level === 'critical');
  const heldFaulty = cluster.problems.find(problem => problem.id.startsWith('resource-held-faulty:'));
  if (!cluster.quorum.quorate) return ['bad', `${cluster.asked} has no quorum: no services can run on this node.`];
  const parts = [];
  if (cutOff.length) parts.push(`Network partition: ${few(cutOff, 'node')} ${are(cutOff)} cut off.`);
  if (away.length) parts.push(`${few(away, 'node')} ${are(away)} missing.`);
  if (sick.length) parts.push(`${few(sick, 'service')} ${are(sick)} not running.`);
  else if (lost.length) parts.push(`The state of ${few(lost, 'service')} is unknown.`);
  else if (between.length) parts.push(`${few(between, 'service')} ${are(between)} not running yet.`);
  else if (critical ?? heldFaulty) parts.push(plain((critical ?? heldFaulty).text).split(/(?<=\.)\s|\n/)[0]);   // its card has the rest
  else if (parts.length && all.length) parts.push(`${rest}.`);
  if (parts.length) return [sick.length || lost.length || critical ? 'bad' : 'warning', parts.join(' ')];
  return cluster.state === 'healthy' ? ['good', 'The cluster is healthy.'] : ['warning', all.length ? `${rest}, but redundancy is reduced.` : 'Redundancy is reduced.'];
}

function drawHead(all) {
  const [kind, title] = headline(all);
  if (isOld()) {
    document.title = `? ${cluster.cluster}: no response`;
    return $('head').replaceChildren(icon('unknown'), h('div', { class: 'summary' },
      h('h1', {}, `No response from ${cluster.asked} for ${span(performance.now() - heard)}.`),
      h('p', {}, `The current cluster state is unknown. Last status at ${clock(ages.now)}: ${title}`)));
  }
  document.title = `${{ good: '✓', warning: '▲', bad: '✖' }[kind]} ${cluster.cluster}: ${title}`;
  if ($('head').querySelector('h1')?.textContent !== title) $('spoken').textContent = title;
  $('head').replaceChildren(icon(kind), h('div', { class: 'summary' }, h('h1', { class: title.length > LONG_HEADLINE_LENGTH && 'long' }, title),
    h('p', {}, rich(`${sentence(cluster.quorum.reason)} ${cluster.next}`))), drawVotes());
}

function drawVotes() {
  const votes = cluster.nodes.flatMap(node => Array(node.votes).fill(node.state === 'member' ? 'vote' : 'vote missing'));
  if (cluster.witness) votes.push(...Array(cluster.witness.votes).fill(`vote witness${cluster.witness.granted ? '' : ' missing'}`));
  votes.sort((left, right) => left.includes('missing') - right.includes('missing'));
  const boxes = votes.slice(0, 40).map(look => h('span', { class: look }));
  boxes.splice(cluster.quorum.needed, 0, h('span', { class: 'needed' }));
  return h('div', { class: 'votes', role: 'img', 'aria-label': cluster.quorum.reason }, boxes);
}

function drawProblems() {
  const problems = isOld() ? [] : cluster.problems.filter(problem => problem.level !== 'note');
  const folded = problems.length - PROBLEMS_SHOWN;
  const toggle = () => { showsAllProblems = !showsAllProblems; draw(); };
  $('problems').className = showsAllProblems && folded > 0 ? 'all' : '';
  $('problems').replaceChildren(...problems.slice(0, showsAllProblems ? problems.length : PROBLEMS_SHOWN).map(drawProblem));
  $('fold').replaceChildren(...folded > 0
    ? [button('fold', { class: 'act', 'aria-expanded': `${showsAllProblems}`, onclick: toggle }, showsAllProblems ? 'Show fewer problems' : `Show ${many(folded, 'more problem')}`)] : []);

  const notes = isOld() ? [] : cluster.problems.filter(problem => problem.level === 'note');
  $('notes').replaceChildren(...notes.length ? [h('h2', {}, 'Notes'), h('ul', {}, notes.map(drawProblem))] : []);
}

function drawBalancers() {
  const balancers = isOld() || past || game ? [] : cluster.balancers ?? [];
  const titles = ['Server', 'Mode', 'Health', 'Weight', 'Connections'];
  const canAct = may('operate') && cluster.quorum.quorate;
  const row = (balancer, server) => h('tr', { class: `${server.health === 'down' ? 'bad' : ''}${['drained', 'disabled'].includes(server.mode) ? ' idle' : ''}` },
    [server.name, server.mode, server.failure ? `down: ${server.failure}` : server.health || '–', server.weight, server.connections ?? '–']
      .map((value, column) => h('td', { 'data-title': titles[column] }, `${value}`)),
    canAct && h('td', {}, drawServerAction(balancer.name, server)));
  $('balancers').hidden = !balancers.length;
  $('balancers').replaceChildren(...balancers.flatMap(balancer => [
    h('h2', {}, `Servers of ${balancer.name}${balancer.address ? ` at ${balancer.address}` : ''}`),
    h('table', {}, h('tr', {}, [...titles, ...canAct ? ['Action'] : []].map(title => h('th', { scope: 'col' }, title))),
      balancer.servers.map(server => row(balancer, server)))]));
}

function drawProblem(problem) {
  const commandOf = step => step.command && h('div', {}, command(step.on ? `${step.command}     # on ${step.on}` : step.command));
  return h('li', { class: problem.level }, h('b', {}, rich(problem.text)), rich(problem.next), commandOf(problem),
    problem.remedies.map((remedy, index) => h('div', {}, rich(`${index || problem.next ? 'Or: ' : ''}${remedy.text}.`), commandOf(remedy))));
}

function command(text) {
  const label = copied?.text === text && performance.now() - copied.at < COPIED_FOR_MS ? copied.result : 'copy';
  return button(`copy ${text}`, { class: 'command', title: 'copy', onclick: () => copy(text) },
    h('code', {}, text), h('small', { class: 'dim' }, label));
}

// navigator.clipboard exists only with HTTPS and on localhost, and the user can deny it.
async function copy(text) {
  const isCopied = navigator.clipboard
    ? await navigator.clipboard.writeText(text).then(() => true, () => copyBySelection(text))
    : copyBySelection(text);
  copied = { text, at: performance.now(), result: isCopied ? 'copied' : 'the browser blocked copying' };
  $('spoken').textContent = copied.result;
  draw();
}

function copyBySelection(text) {
  const focused = document.activeElement;
  const field = h('textarea', { readonly: '', style: { position: 'fixed', top: '0', opacity: '0' } }, text);
  document.body.append(field);
  field.select();
  const isCopied = document.execCommand('copy');
  field.remove();
  focused?.focus({ preventScroll: true });
  return isCopied;
}

// ---------- the picture: places follow from the configuration alone, so that nothing jumps when something happens

function drawPicture(all) {
  for (const node of cluster.nodes) for (const link of Object.keys(node.links)) networks.add(link);
  const links = [...networks].sort();
  const hasLongNames = [...cluster.nodes, ...cluster.services].some(each => each.name.length > LONG_NAME_LENGTH);
  const most = Math.max(1, Math.floor($('picture').offsetWidth / (hasLongNames ? NODE_WIDTH_FOR_LONG_NAMES : NODE_WIDTH_MIN)));
  const perRow = Math.ceil(cluster.nodes.length / Math.ceil(cluster.nodes.length / most));
  const listed = perRow < cluster.nodes.length ? SERVICES_PER_LOW_NODE : SERVICES_PER_NODE;
  const rows = [];
  for (let at = 0; at < cluster.nodes.length; at += perRow) {
    rows.push(h('div', { class: `row${perRow < cluster.nodes.length ? ' low' : ''}`, '--columns': perRow, '--links': links.length },
      links.map((link, index) => h('div', { class: 'rail', style: { top: `${16 + index * 10}px` } }, h('span', {}, link))),
      cluster.nodes.slice(at, at + perRow).map((node, index, row) => drawNode(node, all, links, listed, row[index - 1]))));
  }
  const nowhere = all.filter(service => ownerOf(service) === 0);
  const tray = past?.isBlind ? ['This node had no quorum, so it ran no services. The state of the other nodes at that time is unknown.']
    : past ? [nowhere.length ? 'Not running, or state unknown:' : 'All services were running.', nowhere.slice(0, 12).map(service => drawService(service)), nowhere.length > 12 && `and ${nowhere.length - 12} more`]
    : !cluster.quorum.quorate && game?.then?.quorate ? ['With quorum, services could run here again.']
    : !cluster.quorum.quorate && partitions().length ? []
    : !cluster.quorum.quorate ? [icon('bad'), 'This node has no quorum, so it starts no services. The state of the other nodes is unknown.']
    : nowhere.length ? [icon(nowhere.some(service => !['stopped', 'backup'].includes(service.state)) ? 'bad' : 'unknown'), nowhere.every(service => service.state === 'backup') ? 'Backup:' : 'Not running:', nowhere.slice(0, 12).map(service => drawService(service)), nowhere.length > 12 && `and ${nowhere.length - 12} more`]
    : all.some(service => service.state !== 'running') && !game ? [icon('warning'), `${all.filter(service => service.state === 'running').length} of ${many(all.length, 'service')} running.`]
    : all.length ? [icon('good'), all.length === 1 ? 'The service is running.' : all.length === 2 ? 'Both services are running.' : `All ${all.length} services are running.`] : ['No services are configured.'];
  $('picture').className = `panel${game ? ' scenario' : past ? ' past' : ''}${isOld() ? ' old' : ''}`;
  $('picture').replaceChildren(drawBar(), ...rows, ...cluster.witness && !past ? [drawWitness(cluster.witness)] : [],
    h('div', { class: 'nowhere' }, tray.map(part => typeof part === 'string' ? h('span', {}, part) : part)),
    h('ul', { class: 'partitions', 'aria-label': 'Partitions' }, !game && !past && partitions().map(drawPartition)));
}

function drawWitness({ address, votes, connected, granted, reason }) {
  const state = granted ? `gives this side ${many(votes, 'vote')}` : connected ? 'gives this side no vote' : 'unreachable';
  return h('div', { class: `arbiter${granted ? '' : ' missing'}` }, icon(granted ? 'here' : 'warning'), h('b', {}, 'Witness'), h('span', { class: 'dim' }, address),
    h('span', {}, game ? `now: ${state}` : state, !granted && reason ? rich(`: ${reason}`) : null));
}

function drawPartition(partition) {
  const votes = `${partition.votes} of ${many(cluster.quorum.expected, 'vote')}, need ${partition.needed}`;
  return h('li', { class: partition.quorate ? '' : 'bad' }, icon(partition.quorate ? 'good' : 'bad'),
    h('div', {}, h('b', {}, list(partition.members.map(nameOf))),
      h('div', {}, partition.quorate ? 'Has quorum and may run services' : 'No quorum, starts no services'), h('div', { class: 'dim' }, votes)),
    partition.members.includes(cluster.via)
      ? h('span', { class: 'dim' }, 'shown above')
      : button(`via ${partition.via}`, { class: 'act', onclick: () => viewFrom(partition.via) }, `View from ${nameOf(partition.via)}`));
}

function viewFrom(node) {
  wantedVia = node;
}

function drawBar() {
  if (isOld()) return h('div', { class: 'bar' }, h('strong', {}, `Stale: last updated at ${clock(ages.now)}`));
  if (game) return h('div', { class: 'bar' }, h('div', {}, h('strong', {}, `What if ${game.title}? `), rich(game.result)), button('back to now', { class: 'act', onclick: leaveGame }, 'Back to live view'));
  if (past) return h('div', { class: 'bar' }, h('strong', {}, `State at ${clock(past.at)}`), button('back to now', { class: 'act', onclick: leavePast }, 'Back to live view'));
  return h('div', { class: 'bar' }, h('strong', {}, 'Live'), h('span', { class: 'dim' }, `${clock(ages.now)}, as seen by ${cluster.asked}`));
}

// In a game machines and services stand where they would be.
const isThere = node => past ? past.members?.includes(node.name) ?? true : game?.then ? game.then.members.includes(node.id) : node.state === 'member';
const changeOf = service => game?.then?.changes.find(change => change.name === service.name);
const idOf = name => cluster.nodes.find(node => node.name === name)?.id ?? 0;
const ownerOf = service => past ? past.isBlind ? 0 : idOf(past.owners[service.name]) : changeOf(service) ? changeOf(service).to : service.owner;

function drawNode(node, all, links, listed, neighbour) {
  const isLive = !game && !past;
  const cutOff = isLive && isCutOff(node);
  const there = cutOff || isThere(node);
  const hasQuorum = past ? true : game?.then ? game.then.quorate : cluster.quorum.quorate && !cutOff;
  const isAfterCut = isLive && neighbour && partitionOf(node) && partitionOf(neighbour) && partitionOf(node) !== partitionOf(neighbour);
  const unready = isLive && there && hasQuorum ? all.filter(service => service.notReady.some(each => each.node === node.id)) : [];
  const own = all.filter(service => ownerOf(service) === node.id);
  const left = all.filter(service => ownerOf(service) !== node.id && cameFrom(service) === node.name);
  const rank = service => game || past ? cameFrom(service) ? 0 : 1 : urgencyOf(service) - (cameFrom(service) ? 0.5 : 0);
  const named = own.length > listed ? own.toSorted((one, other) => rank(one) - rank(other)).slice(0, listed - 1) : own;
  const more = `and ${own.length - named.length} more`;
  const how = past ? there ? '' : 'was missing' : !there ? game ? 'would be missing' : `${{ 'held-out': 'not admitted', unreachable: { left: 'stopped', ended: 'daemon down' }[node.absence] ?? 'unreachable' }[node.state]} for ${span(ages.since_ms[node.name] ?? 0)}`
    : !hasQuorum ? 'no quorum' : node.standby ? 'standby' : own.length === 0 && all.length ? 'idle' : '';
  return h('div', { class: `node${there ? hasQuorum ? '' : ' silent' : ' missing'}`, 'aria-current': selected === `node/${node.id}` },
    isAfterCut && h('span', { class: 'cut' }),
    links.map((link, index) => node.links[link] !== undefined || node.name === cluster.asked
      ? button(`cable ${node.id}/${link}`, {
        class: `cable${!there || !cutOff && (node.links[link] ?? 'up') !== 'up' ? ' down' : ''}`, tabindex: -1, style: { left: `${18 + index * 16}px`, height: `${17 + (links.length - index) * 10}px` },
        title: `What if this link fails? (link ${link} of ${node.name})`, 'aria-label': `link ${link}: ${node.links[link] ?? 'up'}`, onclick: () => suppose(`cable=${node.id}/${link}`, `link ${link} of ${node.name} fails`),
      }) : null),
    button(`node ${node.id}`, { class: 'name', onclick: () => select(`node/${node.id}`) },
      icon(there ? hasQuorum ? 'here' : 'bad' : 'warning'), h('b', {}, breakable(node.name)), h('span', { class: 'of' }, many(node.votes, 'vote')), how && h('span', { class: 'how' }, how)),
    node.addresses?.length > 0 && h('p', { class: 'addresses' }, node.addresses.map(address => h('span', {}, address.replace(/^\[?(.*?)\]?:\d+$/, '$1')))),
    h('ul', {}, named.map(service => h('li', {}, drawService(service))),
      named.length < own.length && h('li', { class: 'dim' }, isLive ? button(`more ${node.id}`, { class: 'more', 'aria-label': `All ${own.length} services of ${node.name}`, onclick: () => showTable(node.name) }, more) : more),
      own.length + left.length <= listed && left.map(service => h('li', {}, h('span', { class: 'service left' }, h('span', {}, breakable(service.label)), h('small', {}, ownerOf(service) ? `to ${nameOf(ownerOf(service))}` : 'not running'))))),
    unready.length > 0 && h('p', { class: 'unready' }, icon('warning'), h('span', {}, breakable(`not ready for ${few(unready.map(service => service.name), 'service')}`))));
}

function cameFrom(service) {
  if (past) return past.from[service.name] ?? null;
  const change = changeOf(service);
  if (change) return change.from ? nameOf(change.from) : null;
  const last = moved.get(service.name);
  return !game && last && Date.now() - last.at < MOVED_FOR_MS ? last.from : null;
}

// The role, the sync state and the lag of one copy of a resource with roles.
function describeCopy(copy) {
  const behind = copy.progress !== null ? `${copy.progress} %` : copy.lag_bytes > 0 && `${Math.ceil(copy.lag_bytes / 1024)} KiB behind`;
  const replay = copy.replay_lag_bytes > copy.lag_bytes && `replay ${Math.ceil(copy.replay_lag_bytes / 1024)} KiB behind`;
  return [copy.role, copy.sync_state.replace('-', ' '), behind, replay, copy.pending_restart && 'pending restart', copy.position].filter(Boolean).join(', ');
}

function drawService(service) {
  const isBad = ['failed', 'blocked', 'unknown'].includes(service.state) && !game && !past;
  const from = cameFrom(service);
  const note = isBad || (service.state !== 'running' || service.intent) && !game && !past ? service.state + service.intent : service.copy && !game && !past ? describeCopy(service.copy) : from && ownerOf(service) ? `from ${from}` : null;
  return button(`service ${service.name}`, {
    class: `service${isBad ? ' bad' : service.state === 'stopped' && !past ? ' stopped' : from ? ' came' : ''}`, title: service.label, 'aria-current': selected === `service/${service.name}`, onclick: () => select(`service/${service.name}`),
  }, isBad && icon('bad'), h('span', {}, breakable(service.label)), note && h('small', {}, note), service.address ? h('small', { class: 'address' }, service.address) : null);
}

// ---------- details, and what if

function drawSide(all) {
  if (isOld()) return $('side').replaceChildren(h('section', {}, h('h2', {}, 'What to do'), h('p', {}, `Check that membershipd is running on ${cluster.asked}, or run this on another node:`), command('mbr status'),
    session?.user ? h('p', {}, 'If this address has moved to another node, reload the page to accept the certificate of that node.') : null));
  if (past) return $('side').replaceChildren(h('section', {}, h('h2', {}, new Date(past.at).toLocaleString([], { hourCycle: 'h23' })), h('h3', {}, rich(past.text)), past.reason && h('p', {}, rich(past.reason))));
  const [kind, name] = (selected ?? '').split('/');
  const node = kind === 'node' && cluster.nodes.find(each => each.id === Number(name));
  const service = kind === 'service' && all.find(each => each.name === name);
  fill($('side'), drawNotice(), game ? drawGame() : node ? drawMachine(node, all) : service ? drawReason(service) : drawOutlook());
}

function drawMachine(node, all) {
  const own = all.filter(service => service.owner === node.id);
  const ask = (question, title, label) => button(question, { class: 'act', onclick: () => suppose(question, title) }, label);
  return h('section', {}, h('h2', {}, 'Node'), h('h3', {}, node.name),
    h('p', {}, own.length ? `Runs ${list(own.slice(0, 12).map(service => service.label))}${own.length > 12 ? ` and ${own.length - 12} more` : ''}.` : 'Runs no services.'),
    Object.entries(node.links).map(([link, state]) => h('p', { class: 'dim' }, `Link ${link}: ${state}`)),
    all.flatMap(service => service.notReady).filter(each => each.node === node.id).map(each => drawNotReady(`Not ready for ${each.part}`, each)),
    session && drawDetails(`node?id=${node.id}`, node.name),
    h('h2', {}, `What if ${node.name} …`),
    h('div', { class: 'acts' }, node.state === 'member'
      ? [ask(`power=${node.id}`, `${node.name} loses power`, 'loses power'), node.standby ? ask(`online=${node.id}`, `${node.name} leaves standby`, 'leaves standby') : ask(`standby=${node.id}`, `${node.name} enters standby`, 'enters standby for maintenance'),
        [...networks].sort().map(link => ask(`cable=${node.id}/${link}`, `link ${link} of ${node.name} fails`, `loses link ${link}`))]
      : ask(`back=${node.id}`, `${node.name} rejoins`, 'rejoins')));
}

const drawNotReady = (subject, { code, reason }) =>
  h('p', { class: 'unready' }, icon('warning'), h('span', {}, h('b', {}, subject), rich(`: ${sentence(reason || code.replaceAll('-', ' '))}`)));

function drawReason(service) {
  const others = cluster.nodes.filter(node => node.state === 'member' && node.id !== service.owner && !service.isCopy);
  const part = service.parts.includes(selectedPart) ? selectedPart : service.worst;
  return h('section', {}, h('h2', {}, 'Service'), h('h3', {}, service.label),
    h('p', {}, service.owner ? `${service.state} on ${nameOf(service.owner)}` : service.state, service.intent, service.reason ? rich(`: ${sentence(service.reason)}`) : '.'),
    service.notReady.map(each => drawNotReady(`${nameOf(each.node)} is not ready for ${each.part}`, each)),
    command(`mbr why ${service.worst}`),
    session && service.parts.length > 1 && [h('h2', {}, 'Resources'), h('div', { class: 'acts' }, service.parts.map(name =>
      button(`part ${name}`, { class: 'act view', 'aria-pressed': `${name === part}`, onclick: () => { selectedPart = name; draw(); } }, name)))],
    session && drawDetails(`resource?name=${encodeURIComponent(part)}`, part),
    // An operator's actions show their what-if results, so these questions would only repeat them.
    !may('operate') && h('h2', {}, `What if ${service.name} …`),
    !may('operate') && h('div', { class: 'acts' }, others.map(node => button(`move ${node.id}`, { class: 'act', onclick: () => suppose(`move=${encodeURIComponent(service.name)}/${node.id}`, `${service.name} moves to ${node.name}`) }, `moves to ${node.name}`)),
      service.state === 'stopped'
        ? button('start', { class: 'act', onclick: () => suppose(`start=${encodeURIComponent(service.name)}`, `${service.name} is started`) }, 'is started')
        : button('stop', { class: 'act', onclick: () => suppose(`stop=${encodeURIComponent(service.name)}`, `${service.name} is stopped`) }, 'is stopped')));
}

// Nodes with the same result share a row, and bad results come first.
function drawOutlook() {
  const results = [...new Set([...outlook ?? []].sort((one, other) => other.isBad - one.isBad).map(each => each.result))];
  return h('section', {}, h('h2', {}, cluster.quorum.quorate ? 'What if a node loses power?' : 'What if a missing node rejoins?'),
    !outlook ? h('p', { class: 'dim' }, 'Simulating …')
      : !outlook.length ? h('p', {}, 'No node is missing. The problem above explains why there is no quorum.')
      : results.map(result => {
        const alike = outlook.filter(each => each.result === result);
        return h('div', { class: `outcome${alike[0].isBad ? ' bad' : ''}` }, icon(alike[0].isUnknown ? 'unknown' : alike[0].isBad ? 'bad' : 'here'),
          h('div', {}, alike.map(each => button(each.question, { class: 'act', title: `What if ${each.title}?`, onclick: () => suppose(each.question, each.title) }, each.name)),
            h('span', {}, rich(result))));
      }));
}

function drawGame() {
  const then = game.then;
  return h('section', {}, h('h2', {}, 'What if'), h('h3', {}, game.title), h('p', {}, rich(game.result)), game.effect && h('p', {}, game.effect),
    then && [
      then.notes.map(note => h('p', {}, rich(note))),
      then.changes.length > 0 && h('table', {}, then.changes.slice(0, 20).map(change => h('tr', {},
        h('td', {}, h('b', {}, breakable(change.name))), h('td', {}, `${change.from ? nameOf(change.from) : 'not running'} → ${change.to ? nameOf(change.to) : 'not running'}`, change.reason && h('div', { class: 'dim' }, rich(change.reason)))))),
      then.changes.length > 20 && h('p', { class: 'dim' }, `And ${then.changes.length - 20} more.`),
      h('p', {}, rich(`Afterwards: ${sentence(then.quorum)} ${then.next}`)),
      then.command
        ? [command(then.command), may('operate') && cluster.quorum.quorate && button('do it', { class: 'act do', onclick: doIt }, `Apply in ${cluster.cluster}: ${game.title}`)]
        : h('p', { class: 'dim' }, 'This is only a simulation. The cluster has not been changed.')],
    view === 'services' && h('div', { class: 'acts' }, button('back to now', { class: 'act', onclick: leaveGame }, 'Close')));
}

// ---------- what if: the daemon answers

function resultOf(then) {
  if (!cluster.quorum.quorate) return then.quorate ? 'Quorum is regained.' : 'There is still no quorum.';
  if (!then.quorate) return 'Quorum is lost and all services stop.';
  const named = changes => few(changes.map(change => change.name), 'service');
  const down = then.changes.filter(change => !change.to && change.needs_operator);
  const stopped = then.changes.filter(change => !change.to && !change.needs_operator);
  const silent = then.changes.filter(change => change.to && change.silent_ms > 0);
  const parts = [];
  if (silent.length) {
    const least = Math.min(...silent.map(change => change.silent_ms));
    const most = Math.max(...silent.map(change => Math.max(change.silent_ms, change.silent_max_ms)));
    parts.push(`${named(silent)} down for ${span(most) === span(least) ? `at least ${span(least)}` : `${span(least)} to ${span(most)}`}`);
  } else {
    for (const [what, changes] of [['moved to another node', then.changes.filter(change => change.from && change.to && change.from !== change.to)], ['restarted', then.changes.filter(change => change.from && change.from === change.to)], ['started', then.changes.filter(change => !change.from && change.to)]]) {
      if (changes.length) parts.push(`${named(changes)} ${what}`);
    }
  }
  if (down.length) parts.push(`${named(down)} down until an operator acts`);
  if (stopped.length) parts.push(`${named(stopped)} not running on any node`);
  return parts.length ? `${parts.join('; ')}.` : 'No services move.';
}

async function ask(question) {
  try {
    const answer = await request(`whatif?${question}${via('&')}`);
    return answer.ok ? { then: await answer.json() } : { problem: (await answer.text()).trim() };
  } catch {
    return { problem: 'The daemon is not responding.' };
  }
}

async function suppose(question, title, effect = null) {
  closeNotice();
  past = null;
  showTime();
  game = { question, title, result: 'simulating …' };
  draw();
  const { then, problem } = await ask(question);
  if (game?.question !== question) return;   // somebody asks something else by now
  game = { question, title, effect, then, result: then ? resultOf(then) : problem };
  $('spoken').textContent = `What if ${title}: ${game.result}`;
  draw();
}

// Refused where the cluster has changed since the answer was given.
function doIt() {
  const { question, title, then } = game;
  game = null;
  run(`${question}&era=${then.era}&place=${then.place}`, title);
}
function leaveGame() { game = null; draw(); }
function select(what) {
  selected = selected === what ? null : what;
  game = past = null;
  closeNotice();
  expireDetails();
  showTime();
  draw();
  if (selected) $('side').scrollIntoView({ block: 'nearest' });   // on a phone the details are below the diagram
  (selected ? $('side') : findControl(what.replace('/', ' ')))?.focus({ preventScroll: true });
}

// ---------- what happened, the latest first, and how the cluster was then

async function readPast() {
  const history = await request(`history${via('?')}`).then(answer => answer.ok ? answer.json() : null).catch(() => null);
  if (history) ({ events } = history);
  $('no-events').textContent = events.length ? '' : history ? 'No events have been recorded yet.' : 'The history could not be read.';
  if (!history) return;
  $('events').replaceChildren(...events.map((event, place) =>
    h('li', { class: event.failure ? 'bad' : '' }, button(`event ${event.at}`, { class: 'dim', title: new Date(event.at).toLocaleString(), 'aria-label': `show the state at ${clock(event.at)}`, onclick: () => goTo(place) }, clock(event.at)),
      h('span', {}, rich(event.text), event.silent_ms > 0 && `, downtime ${span(event.silent_ms)}`, event.kind !== 'files' && event.reason && h('span', { class: 'dim' }, rich(` · ${event.reason.replace(/\.$/, '')}`))))).reverse());
  showTime();
}

// The line of time: one step for each event, and the last one is now.
function showTime() {
  const slider = $('time');
  slider.max = events.length;
  slider.value = past ? events.findIndex(event => event.at === past.at && event.text === past.text) : events.length;
  slider.setAttribute('aria-valuetext', past ? `${clock(past.at)}: ${plain(past.text)}` : 'now');
}

function goTo(place) {
  game = null;
  past = null;
  if (place < events.length) {
    past = { ...events[place], members: null, owners: {}, from: {} };   // who was there is not known before the first change that is told
    for (const event of events.slice(0, place + 1)) {
      if (event.members.length) past.members = event.members;
      if (['quorum', 'no-quorum'].includes(event.kind)) past.isBlind = event.kind === 'no-quorum';
      const before = past.owners[event.service];
      past.from = before && before !== event.owner ? { [event.service]: before } : {};
      if (event.service !== undefined) past.owners[event.service] = event.owner;
    }
  }
  showTime();
  draw();
}
const leavePast = () => goTo(events.length);
$('time').addEventListener('input', () => goTo(Number($('time').value)));

let asking = 0;
async function askAboutOutlook() {
  const turn = ++asking;
  const missing = cluster.nodes.filter(node => node.state !== 'member');
  const questions = cluster.quorum.quorate
    ? cluster.nodes.filter(node => node.state === 'member').map(node => ({ question: `power=${node.id}`, name: node.name, title: `${node.name} loses power` }))
    : missing.map(node => ({ question: `back=${node.id}`, name: node.name, title: `${node.name} rejoins` }));
  if (!cluster.quorum.quorate && missing.length > 1) questions.push({ question: missing.map(node => `back=${node.id}`).join('&'), name: 'all', title: 'all missing nodes rejoin' });
  const found = [];
  for (const each of questions) {
    const { then, problem } = await ask(each.question);
    if (turn !== asking) return;   // the cluster has changed meanwhile
    found.push(then
      ? { ...each, result: resultOf(then), isBad: !then.quorate || then.changes.some(change => change.needs_operator || !change.to) }
      : { ...each, result: `The simulation failed: ${problem}`, isBad: false, isUnknown: true });
  }
  outlook = found;
  draw();
}

// ---------- drawing, and what comes from the daemon

function draw() {
  drawRefusal();
  if (refusal) return;
  if (!cluster) return isOld() && drawSilence();
  drawnAt = performance.now();
  if (view !== 'cluster') past = null;
  drawAccount(cluster.cluster, isOld() ? cluster.asked : null);
  const focus = document.activeElement?.dataset?.name;
  const all = services();
  drawHead(all);
  drawProblems();
  drawBalancers();
  if (view === 'cluster') drawPicture(all);
  else $('picture').replaceChildren();
  drawTable(all);
  if (view === 'applications') drawApplications();
  if (view === 'cluster' || view === 'services') drawSide(all);
  document.body.classList.toggle('inspecting', Boolean(selected || game || past || hasNotice()));
  if (focus) findControl(focus)?.focus({ preventScroll: true });
}

// The page was opened while its daemon was down.
function drawSilence() {
  drawAccount('', '');
  $('head').replaceChildren(icon('unknown'), h('div', { class: 'summary' }, h('h1', {}, 'Connecting to the daemon: no response.'),
    h('p', {}, 'The cluster state is unknown. Check that membershipd is running on this node, or use another node.'), refused ? h('p', {}, refused) : null));
}

function takePicture(next) {
  const isSameSource = cluster?.asked === next.asked;
  if (cluster?.quorum.quorate !== next.quorum.quorate) outlook = null;
  // A node without quorum knows only old owners, so a change from or to its view is not a move.
  if (isSameSource || cluster?.quorum.quorate && next.quorum.quorate) for (const service of next.services) {
    const before = cluster.services.find(each => each.name === service.name);
    if (before?.owner && before.owner !== service.owner) moved.set(service.name, { from: nameOf(before.owner), at: Date.now() });
  }
  cluster = next;
  game = null;   // its answer was for the cluster as it was
  if (wantedVia && !partitions().length) viewFrom(null);
  expireDetails();
  draw();
  refresh();
  refreshForecast();
  askAboutOutlook();
  if (!isSameSource) readPast();   // each node has its own history
  setTimeout(() => { readPast(); expireDetails(); }, PAST_AFTER_MS);
}

function take(event) {
  const [, kind, data] = event.match(/^event: (\w+)\ndata: (.*)$/s) ?? [];
  const wasOld = isOld();
  heard = performance.now();
  if (kind === 'picture') takePicture(JSON.parse(data));
  else if (kind === 'beat') { ages = JSON.parse(data); if (!game && (wasOld || heard - drawnAt >= DRAW_AGAIN_MS)) draw(); }
}

// A stream for each tab would use up the six connections that a browser opens to one server.
async function listen() {
  for (;;) {
    if (!refusal) try {
      const query = `seen=${ages.digest ?? ''}${wantedVia ? `&via=${wantedVia}` : ''}${cluster?.via ? `&from=${cluster.via}` : ''}`;
      const answer = await request(`live?${query}`, { signal: AbortSignal.timeout(POLL_WAIT_MS) });
      const text = await answer.text();
      refused = answer.ok ? '' : text.trim();
      if (answer.ok) text.split('\n\n').filter(Boolean).forEach(take);
    } catch { /* the daemon is gone: the page says so, and asks again */ }
    await new Promise(again => setTimeout(again, POLL_MS));
  }
}
const getClusterName = () => cluster?.cluster ?? '';
connectDetails({ draw, suppose, via, getClusterName });
connectApplications({ nameOf, via });
connectEditor(getClusterName);
connectViews(() => { draw(); showTime(); });
start(draw).then(listen);
setInterval(() => { if (isOld()) draw(); }, 1000);

addEventListener('resize', draw);
document.addEventListener('keydown', event => {
  if (view === 'configuration' || view === 'applications') return;
  if (event.key === 'Escape') { if (closeNotice()) draw(); else if (past) leavePast(); else if (game) leaveGame(); else if (selected) select(selected); }
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  const names = [...document.querySelectorAll('.name')];
  const at = names.indexOf(event.target.closest?.('.name'));
  if (step && at >= 0) { names[at + step]?.focus(); event.preventDefault(); }
});
