// The cluster status page. It only renders what the daemon reports; the daemon also computes what-if results, with the cluster's real logic.
// Text from the cluster is always inserted as text, so that no name, reason or program output can be interpreted as HTML.

const STALE_AFTER_MS = 3000;          // the state is stale after this long without a heartbeat from the daemon
const MOVED_FOR_MS = 10 * 60_000;   // how long a service stays marked after it has moved
const SECRET = location.hash.slice(1);   // access token from `mbr page`, which can also carry out what-if scenarios
const COPIED_FOR_MS = 2000;         // how long a copy button shows its result
const NODE_WIDTH_MIN = 140;
const HISTORY_DELAY_MS = 1500;           // by this time the daemon has written a new event to its history
const $ = id => document.getElementById(id);

let cluster = null;                 // the latest cluster snapshot
let durations = { now: 0, since_ms: {} };
let lastHeartbeatAt = 0;                      // time of the last heartbeat, on the browser's clock
let selected = null;                // "node/2" or "service/web"
let scenario = null;                    // the active what-if scenario and its result
const linkNames = new Set();         // all link names seen so far; an isolated daemon reports none, and the layout must not shift
let events = [];                    // the event history, oldest first
let past = null;                    // the cluster state after the selected event, shown instead of the live state
let failureForecasts = [];                    // the simulated effect of losing each node, for the nodes queried so far
let copied = null;                  // the last use of a copy button: { text, at, result }
const moved = new Map();            // service -> { from, at }: moves seen since the page was opened

// Paths are relative, so that a reverse proxy can serve the page below any path.
const get = (path, method = 'GET') => fetch(path, { method, headers: SECRET ? { 'X-Membership-Secret': SECRET } : {} });

// ---------- DOM helpers

function fillElement(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name === 'onclick') element.addEventListener('click', value);
    else if (name.startsWith('--')) element.style.setProperty(name, value);
    else if (name === 'style') for (const [rule, set] of Object.entries(value)) element.style.setProperty(rule, set);
    else element.setAttribute(name, value);
  }
  element.append(...children.flat(9).filter(child => child !== null && child !== undefined && child !== false));
  return element;
}
const h = (tag, attributes, ...children) => fillElement(document.createElement(tag), attributes, children);
const button = (name, attributes, ...children) => h('button', { type: 'button', 'data-name': name, ...attributes }, ...children);

// Each state has its own shape: a circle with a check mark, a triangle, an octagon with a cross, or a circle with a question mark.
const SHAPES = {
  good: ['--good', 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z', 'M4.6 8.3 7 10.7 11.5 5.6'],
  here: ['--rail', 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z', 'M4.6 8.3 7 10.7 11.5 5.6'],
  warning: ['--warn-line', 'M8 1.2 15.4 14.6H.6Z', 'M8 6v4M8 12v.6'],
  bad: ['--bad-line', 'M5 1h6l4 4v6l-4 4H5l-4-4V5Z', 'M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6'],
  unknown: ['--rail', 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z', 'M6 6.2a2 2 0 1 1 2 2.2v1.1M8 11.6v.6'],
};
function icon(kind) {
  const [colour, ground, sign] = SHAPES[kind];
  const svg = (tag, attributes, ...children) => fillElement(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
  return svg('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': 'true' },
    svg('path', { d: ground, fill: `var(${colour})` }),
    svg('path', { d: sign, fill: 'none', stroke: 'var(--panel)', 'stroke-width': 1.9, 'stroke-linecap': 'round' }));
}

// ---------- Text formatting

const formatList = names => names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
const formatCount = (count, word) => `${count} ${word}${count === 1 ? '' : 's'}`;
function formatDuration(ms) {
  if (ms < 9950) return `${(ms / 1000).toFixed(1)} s`;
  if (ms < 60_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`;
  return ms < 86_400_000 ? `${Math.floor(ms / 3_600_000)} h ${Math.floor(ms / 60_000) % 60} min` : formatCount(Math.floor(ms / 86_400_000), 'day');
}
function formatTime(ms) {
  const at = new Date(ms);
  const time = at.toLocaleTimeString([], { hourCycle: 'h23' });
  if (at.toDateString() === new Date().toDateString()) return time;
  return `${at.toLocaleDateString([], { month: 'short', day: 'numeric' })} ${time}`;
}
const nameOf = id => cluster.nodes.find(node => node.id === id)?.name ?? `node ${id}`;
const isStale = () => performance.now() - lastHeartbeatAt > STALE_AFTER_MS;

// Groups resources into services. A service is a resource without a `with` target, plus all resources colocated with it.
function groupServices() {
  return cluster.services.filter(each => !cluster.services.some(other => other.name === each.with)).map(first => {
    const parts = [first];
    for (const part of parts) parts.push(...cluster.services.filter(each => each.with === part.name));
    const worst = parts.find(part => ['failed', 'blocked', 'unknown'].includes(part.state)) ?? parts.find(part => part.state !== 'running') ?? first;
    return { name: first.name, label: parts.map(part => part.name).join(' + '), owner: first.owner, state: worst.state, reason: worst.reason, needsOperator: parts.some(part => part.needs_operator), worst: worst.name };
  });
}

// ---------- Header: shows at a glance whether a service is down and whether an operator must act

function headline(all) {
  const missingNodes = cluster.nodes.filter(node => node.state !== 'member').map(node => node.name);
  const named = is => all.filter(is).map(service => service.worst);
  const lost = named(service => service.state === 'unknown');
  const failedNames = named(service => service.state !== 'unknown' && (service.needsOperator || service.state === 'failed'));
  const pendingNames = named(service => !service.needsOperator && ['starting', 'stopping', 'blocked'].includes(service.state));
  const stopped = named(service => service.state === 'stopped');
  const runningSummary = `All services are running${stopped.length ? ` except ${formatList(stopped)}` : ''}`;
  const critical = cluster.problems.find(problem => problem.level === 'critical');
  if (!cluster.quorum.quorate) return ['bad', `${cluster.asked} has no quorum: no services can run on this node.`];
  const parts = [];
  if (missingNodes.length) parts.push(`${formatList(missingNodes)} ${missingNodes.length > 1 ? 'are' : 'is'} missing.`);
  if (failedNames.length) parts.push(`${formatList(failedNames)} ${failedNames.length > 1 ? 'are' : 'is'} not running.`);
  else if (lost.length) parts.push(`The state of ${formatList(lost)} is unknown.`);
  else if (pendingNames.length) parts.push(`${formatList(pendingNames)} ${pendingNames.length > 1 ? 'are' : 'is'} not running yet.`);
  else if (critical) parts.push(critical.text);
  else if (missingNodes.length && all.length) parts.push(`${runningSummary}.`);
  if (parts.length) return [failedNames.length || lost.length || critical ? 'bad' : 'warning', parts.join(' ')];
  return cluster.state === 'healthy' ? ['good', 'The cluster is healthy.'] : ['warning', all.length ? `${runningSummary}, but redundancy is reduced.` : 'Redundancy is reduced.'];
}

function drawHeader(all) {
  const [kind, title] = headline(all);
  if (isStale()) {
    document.title = `? ${cluster.cluster}: no response`;
    return $('head').replaceChildren(icon('unknown'), h('div', { class: 'summary' },
      h('h1', {}, `No response from ${cluster.asked} for ${formatDuration(performance.now() - lastHeartbeatAt)}.`),
      h('p', {}, `The current cluster state is unknown. Last status at ${formatTime(durations.now)}: ${title}`)));
  }
  document.title = `${{ good: '✓', warning: '▲', bad: '✖' }[kind]} ${cluster.cluster}: ${title}`;
  if ($('head').querySelector('h1')?.textContent !== title) $('spoken').textContent = title;
  $('head').replaceChildren(icon(kind), h('div', { class: 'summary' }, h('h1', {}, title), h('p', {}, `${cluster.quorum.reason.replace(/\.$/, '')}. ${cluster.next}`)), drawVotes());
}

function drawVotes() {
  const votes = cluster.nodes.flatMap(node => Array(node.votes).fill(node.state === 'member' ? 'vote' : 'vote missing'));
  if (cluster.witness) votes.push(...Array(cluster.witness.votes).fill(`vote witness${cluster.witness.granted ? '' : ' missing'}`));
  votes.sort((left, right) => left.includes('missing') - right.includes('missing'));
  const boxes = votes.slice(0, 40).map(look => h('span', { class: look }));
  boxes.splice(cluster.quorum.needed, 0, h('span', { class: 'needed' }));
  return h('div', { class: 'votes', role: 'img', 'aria-label': cluster.quorum.reason }, boxes);
}

const isSimilar = (one, other) => one.next === other.next && one.id.split(':')[0] === other.id.split(':')[0];

function drawProblems() {
  const similarTo = problem => problem.level === 'note' ? cluster.problems.filter(other => other.level === 'note' && isSimilar(other, problem)) : [problem];   // merge similar notes from several nodes
  $('problems').replaceChildren(...isStale() ? [] : cluster.problems.filter(problem => similarTo(problem)[0] === problem).slice(0, 12).map(problem =>
    h('li', { class: problem.level }, h('b', {}, problem.text), similarTo(problem).length > 1 && h('div', { class: 'dim' }, `And ${similarTo(problem).length - 1} similar.`), problem.next, problem.command && h('div', {}, command(problem.on ? `${problem.command}     # on ${problem.on}` : problem.command)))));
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

// ---------- Cluster diagram: positions depend only on the configuration, so the layout does not shift when the state changes

function drawDiagram(all) {
  for (const node of cluster.nodes) for (const link of Object.keys(node.links)) linkNames.add(link);
  const links = [...linkNames].sort();
  const columnsMax = Math.max(2, Math.floor($('picture').clientWidth / NODE_WIDTH_MIN));
  const perRow = Math.ceil(cluster.nodes.length / Math.ceil(cluster.nodes.length / columnsMax));
  const isDense = all.length > cluster.nodes.length * 6;
  const rows = [];
  for (let at = 0; at < cluster.nodes.length; at += perRow) {
    rows.push(h('div', { class: 'row', '--columns': perRow, '--links': links.length },
      links.map((link, index) => h('div', { class: 'rail', style: { top: `${16 + index * 10}px` } }, h('span', {}, link))),
      cluster.nodes.slice(at, at + perRow).map(node => drawNode(node, all, links, isDense))));
  }
  const unplaced = all.filter(service => ownerOf(service) === 0);
  const tray = past?.isBlind ? ['This node had no quorum, so it ran no services. The state of the other nodes at that time is unknown.']
    : past ? [unplaced.length ? 'Not running, or state unknown:' : 'All services were running.', unplaced.slice(0, 12).map(service => drawService(service)), unplaced.length > 12 && `and ${unplaced.length - 12} more`]
    : !cluster.quorum.quorate ? [icon('bad'), 'This node has no quorum, so it runs no services. The state of the other nodes is unknown.']
    : unplaced.length ? [icon(unplaced.some(service => service.state !== 'stopped') ? 'bad' : 'unknown'), 'Not running:', unplaced.slice(0, 12).map(service => drawService(service)), unplaced.length > 12 && `and ${unplaced.length - 12} more`]
    : all.some(service => service.state !== 'running') && !scenario ? [icon('warning'), `${all.filter(service => service.state === 'running').length} of ${formatCount(all.length, 'service')} running.`]
    : all.length ? [icon('good'), all.length === 1 ? 'The service is running.' : all.length === 2 ? 'Both services are running.' : `All ${all.length} services are running.`] : ['No services are configured.'];
  $('picture').className = `panel${scenario ? ' scenario' : past ? ' past' : ''}${isStale() ? ' old' : ''}`;
  $('picture').replaceChildren(drawBar(), ...rows, h('div', { class: 'nowhere' }, tray));
}

function drawBar() {
  if (isStale()) return h('div', { class: 'bar' }, h('strong', {}, `Stale: last updated at ${formatTime(durations.now)}`));
  if (scenario) return h('div', { class: 'bar' }, h('div', {}, h('strong', {}, `What if ${scenario.title}? `), scenario.result), button('back to now', { class: 'act', onclick: leaveScenario }, 'Back to live view'));
  if (past) return h('div', { class: 'bar' }, h('strong', {}, `State at ${formatTime(past.at)}`), button('back to now', { class: 'act', onclick: leavePast }, 'Back to live view'));
  return h('div', { class: 'bar' }, h('strong', {}, 'Live'), h('span', { class: 'dim' }, `${formatTime(durations.now)}, as seen by ${cluster.asked}`));
}

// In a what-if scenario, nodes and services are drawn in their simulated positions.
const isMember = node => past ? past.members?.includes(node.name) ?? true : scenario?.then ? scenario.then.members.includes(node.id) : node.state === 'member';
const changeOf = service => scenario?.then?.changes.find(change => change.name === service.name);
const idOf = name => cluster.nodes.find(node => node.name === name)?.id ?? 0;
const ownerOf = service => past ? past.isBlind ? 0 : idOf(past.owners[service.name]) : changeOf(service) ? changeOf(service).to : service.owner;

function drawNode(node, all, links, isDense) {
  const isPresent = isMember(node);
  const own = all.filter(service => ownerOf(service) === node.id);
  const left = all.filter(service => ownerOf(service) !== node.id && previousNodeOf(service) === node.name);
  const stateLabel = past ? isPresent ? '' : 'was missing' : !isPresent ? scenario ? 'would be missing' : `${{ 'held-out': 'not admitted', unreachable: { left: 'stopped', ended: 'daemon down' }[node.absence] ?? 'unreachable' }[node.state]} for ${formatDuration(durations.since_ms[node.name] ?? 0)}`
    : node.standby ? 'standby' : !cluster.quorum.quorate ? 'no quorum' : own.length === 0 && all.length ? 'idle' : '';
  return h('div', { class: `node${isPresent ? past || cluster.quorum.quorate ? '' : ' silent' : ' missing'}`, 'aria-current': selected === `node/${node.id}` },
    links.map((link, index) => node.links[link] !== undefined || node.name === cluster.asked
      ? button(`cable ${node.id}/${link}`, {
        class: `cable${!isPresent || (node.links[link] ?? 'up') !== 'up' ? ' down' : ''}`, tabindex: -1, style: { left: `${18 + index * 16}px`, height: `${17 + (links.length - index) * 10}px` },
        title: `What if this link fails? (link ${link} of ${node.name})`, 'aria-label': `link ${link}: ${node.links[link] ?? 'up'}`, onclick: () => showScenario(`cable=${node.id}/${link}`, `link ${link} of ${node.name} fails`),
      }) : null),
    button(`node ${node.id}`, { class: 'name', onclick: () => select(`node/${node.id}`) },
      icon(isPresent ? past || cluster.quorum.quorate ? 'here' : 'bad' : 'warning'), h('b', {}, node.name), h('span', { class: 'of' }, formatCount(node.votes, 'vote')), stateLabel && h('span', { class: 'how' }, stateLabel)),
    h('ul', { class: isDense ? 'many' : '' }, own.map(service => h('li', {}, drawService(service))),
      !isDense && left.map(service => h('li', {}, h('span', { class: 'service left' }, h('span', {}, service.label), h('small', {}, ownerOf(service) ? `to ${nameOf(ownerOf(service))}` : 'not running'))))));
}

function previousNodeOf(service) {
  if (past) return past.from[service.name] ?? null;
  const change = changeOf(service);
  if (change) return change.from ? nameOf(change.from) : null;
  const last = moved.get(service.name);
  return !scenario && last && Date.now() - last.at < MOVED_FOR_MS ? last.from : null;
}

function drawService(service) {
  const isBad = ['failed', 'blocked', 'unknown'].includes(service.state) && !scenario && !past;
  const from = previousNodeOf(service);
  const note = isBad || service.state !== 'running' && !scenario && !past ? service.state : from && ownerOf(service) ? `from ${from}` : null;
  return button(`service ${service.name}`, {
    class: `service${isBad ? ' bad' : service.state === 'stopped' && !past ? ' stopped' : from ? ' came' : ''}`, title: service.label, 'aria-current': selected === `service/${service.name}`, onclick: () => select(`service/${service.name}`),
  }, isBad && icon('bad'), h('span', {}, service.label), note && h('small', {}, note));
}

// ---------- Side panel: details and what-if scenarios

function drawSidePanel(all) {
  if (isStale()) return $('side').replaceChildren(h('section', {}, h('h2', {}, 'What to do'), h('p', {}, `Check that membershipd is running on ${cluster.asked}, or run this on another node:`), command('mbr status')));
  if (past) return $('side').replaceChildren(h('section', {}, h('h2', {}, new Date(past.at).toLocaleString([], { hourCycle: 'h23' })), h('h3', {}, past.text), past.reason && h('p', {}, past.reason)));
  const [kind, name] = (selected ?? '').split('/');
  const node = kind === 'node' && cluster.nodes.find(each => each.id === Number(name));
  const service = kind === 'service' && all.find(each => each.name === name);
  $('side').replaceChildren(...[scenario && drawScenario(), !scenario && node && drawNodeDetails(node, all), !scenario && service && drawServiceDetails(service), !scenario && !node && !service && drawFailureForecasts()].filter(Boolean));
}

function drawNodeDetails(node, all) {
  const own = all.filter(service => service.owner === node.id);
  const scenarioButton = (query, title, label) => button(query, { class: 'act', onclick: () => showScenario(query, title) }, label);
  return h('section', {}, h('h2', {}, 'Node'), h('h3', {}, node.name),
    h('p', {}, own.length ? `Runs ${formatList(own.slice(0, 12).map(service => service.label))}${own.length > 12 ? ` and ${own.length - 12} more` : ''}.` : 'Runs no services.'),
    Object.entries(node.links).map(([link, state]) => h('p', { class: 'dim' }, `Link ${link}: ${state}`)),
    h('h2', {}, `What if ${node.name} …`),
    h('div', { class: 'acts' }, node.state === 'member'
      ? [scenarioButton(`power=${node.id}`, `${node.name} loses power`, 'loses power'), node.standby ? scenarioButton(`online=${node.id}`, `${node.name} leaves standby`, 'leaves standby') : scenarioButton(`standby=${node.id}`, `${node.name} enters standby`, 'enters standby for maintenance')]
      : scenarioButton(`back=${node.id}`, `${node.name} rejoins`, 'rejoins')));
}

function drawServiceDetails(service) {
  const others = cluster.nodes.filter(node => node.state === 'member' && node.id !== service.owner);
  return h('section', {}, h('h2', {}, 'Service'), h('h3', {}, service.label),
    h('p', {}, service.owner ? `${service.state} on ${nameOf(service.owner)}` : service.state, service.reason && `: ${service.reason.replace(/\.$/, '')}`, '.'),
    command(`mbr why ${service.worst}`), h('h2', {}, `What if ${service.name} …`),
    h('div', { class: 'acts' }, others.slice(0, 8).map(node => button(`move ${node.id}`, { class: 'act', onclick: () => showScenario(`move=${encodeURIComponent(service.name)}/${node.id}`, `${service.name} moves to ${node.name}`) }, `moves to ${node.name}`)),
      service.state === 'stopped'
        ? button('start', { class: 'act', onclick: () => showScenario(`start=${encodeURIComponent(service.name)}`, `${service.name} is started`) }, 'is started')
        : button('stop', { class: 'act', onclick: () => showScenario(`stop=${encodeURIComponent(service.name)}`, `${service.name} is stopped`) }, 'is stopped')));
}

function drawFailureForecasts() {
  return h('section', {}, h('h2', {}, 'What if a node loses power?'), failureForecasts.map(loss =>
    button(loss.query, { class: `row-button${loss.isBad ? ' bad' : ''}`, onclick: () => showScenario(loss.query, loss.title) }, icon(loss.isBad ? 'bad' : 'here'), h('span', {}, h('b', {}, loss.name), ` ${loss.result}`))));
}

function drawScenario() {
  const then = scenario.then;
  return h('section', {}, h('h2', {}, 'What if'), h('h3', {}, scenario.title), h('p', {}, scenario.result),
    then && [
      then.notes.map(note => h('p', {}, note)),
      then.changes.length > 0 && h('table', {}, then.changes.slice(0, 20).map(change => h('tr', {},
        h('td', {}, h('b', {}, change.name)), h('td', {}, `${change.from ? nameOf(change.from) : 'not running'} → ${change.to ? nameOf(change.to) : 'not running'}`, change.reason && h('div', { class: 'dim' }, change.reason))))),
      h('p', {}, `Afterwards: ${then.quorum.replace(/\.$/, '')}. ${then.next}`),
      then.command
        ? [command(then.command), SECRET && button('do it', { class: 'act do', onclick: applyScenario }, `Apply: ${scenario.title}`)]
        : h('p', { class: 'dim' }, 'This is only a simulation. The cluster has not been changed.')]);
}

// ---------- What-if simulations, computed by the daemon

function summarizeSimulation(then) {
  if (!then.quorate) return 'Quorum is lost and all services stop.';
  const down = then.changes.filter(change => !change.to && change.needs_operator).map(change => change.name);
  const interrupted = then.changes.filter(change => change.to && change.silent_ms > 0);
  const parts = [];
  if (interrupted.length) parts.push(`${interrupted.length < 4 ? formatList(interrupted.map(change => change.name)) : formatCount(interrupted.length, 'service')} down for at least ${formatDuration(interrupted[0].silent_ms)}`);
  if (down.length) parts.push(`${down.length < 4 ? formatList(down) : formatCount(down.length, 'service')} down until an operator acts`);
  if (!parts.length) {
    for (const [what, is] of [['moved to another node', change => change.from && change.to], ['started', change => !change.from && change.to], ['stopped', change => !change.to]]) {
      const count = then.changes.filter(is).length;
      if (count) parts.push(`${formatCount(count, 'service')} ${what}`);
    }
  }
  if (!parts.length) parts.push('no services move');
  return `${parts.join(', ')}.`;
}

async function simulate(query) {
  const response = await get(`whatif?${query}`);
  return response.ok ? { then: await response.json() } : { problem: await response.text() };
}

async function showScenario(query, title) {
  past = null;
  updateTimeline();
  scenario = { query, title, result: 'simulating …' };
  draw();
  const { then, problem } = await simulate(query).catch(() => ({ problem: 'The daemon is not responding.' }));
  if (scenario?.query !== query) return;   // the user has selected another scenario meanwhile
  scenario = { query, title, then, result: then ? summarizeSimulation(then) : problem };
  $('spoken').textContent = `What if ${title}: ${scenario.result}`;
  draw();
}

// Carries out the simulated scenario. The request is rejected if the cluster has changed since the simulation.
async function applyScenario() {
  const { query, title, then } = scenario;
  scenario = { query, title, result: 'applying …' };
  draw();
  const response = await get(`do?${query}&era=${then.era}&place=${then.place}`, 'POST').catch(() => null);
  if (scenario?.query === query) scenario = response?.ok ? null : { query, title, result: response ? await response.text() : 'mbr page is no longer responding.' };
  draw();
}
function leaveScenario() { scenario = null; draw(); }
function select(what) { selected = selected === what ? null : what; scenario = past = null; updateTimeline(); draw(); }

// ---------- Event history (newest first) and past cluster states

async function loadHistory() {
  const response = await get('history').catch(() => null);
  if (!response?.ok) return;
  ({ events } = await response.json());
  const isBad = event => /is lost|are lost|no quorum|runs nowhere|was switched off/.test(event.text);
  $('events').replaceChildren(...events.map((event, place) =>
    h('li', { class: isBad(event) ? 'bad' : '' }, button(`event ${event.at}`, { class: 'dim', title: new Date(event.at).toLocaleString(), 'aria-label': `show the state at ${formatTime(event.at)}`, onclick: () => showStateAt(place) }, formatTime(event.at)),
      h('span', {}, event.text, event.silent_ms > 0 && `, downtime ${formatDuration(event.silent_ms)}`, event.reason && h('span', { class: 'dim' }, ` · ${event.reason.replace(/\.$/, '')}`)))).reverse());
  updateTimeline();
}

// Updates the timeline slider. It has one position per event, and the last position is the live state.
function updateTimeline() {
  const slider = $('time');
  slider.max = events.length;
  slider.value = past ? events.findIndex(event => event.at === past.at && event.text === past.text) : events.length;
  slider.setAttribute('aria-valuetext', past ? `${formatTime(past.at)}: ${past.text}` : 'now');
}

function showStateAt(place) {
  scenario = null;
  past = null;
  if (place < events.length) {
    past = { ...events[place], members: null, owners: {}, from: {} };   // the members are unknown before the first recorded membership change
    for (const event of events.slice(0, place + 1)) {
      if (event.members.length) past.members = event.members;
      if (['quorum', 'no-quorum'].includes(event.kind)) past.isBlind = event.kind === 'no-quorum';
      const before = past.owners[event.service];
      past.from = before && before !== event.owner ? { [event.service]: before } : {};
      if (event.service !== undefined) past.owners[event.service] = event.owner;
    }
  }
  updateTimeline();
  draw();
}
const leavePast = () => showStateAt(events.length);
$('time').addEventListener('input', () => showStateAt(Number($('time').value)));

let forecastGeneration = 0;
async function loadFailureForecasts() {
  const turn = ++forecastGeneration;
  const found = [];
  for (const node of cluster.quorum.quorate ? cluster.nodes.filter(each => each.state === 'member') : []) {
    const query = `power=${node.id}`;
    const { then } = await simulate(query).catch(() => ({}));
    if (turn !== forecastGeneration) return;   // the cluster has changed meanwhile
    if (then) found.push({ query, name: node.name, title: `${node.name} loses power`, result: summarizeSimulation(then), isBad: !then.quorate || then.changes.some(change => change.needs_operator) });
  }
  failureForecasts = found;
  draw();
}

// ---------- Rendering and the daemon's event stream

function draw() {
  if (!cluster) return;
  const focus = document.activeElement?.dataset?.name;
  const all = groupServices();
  drawHeader(all);
  drawProblems();
  drawDiagram(all);
  drawSidePanel(all);
  if (focus) [...document.querySelectorAll('[data-name]')].find(element => element.dataset.name === focus)?.focus({ preventScroll: true });
}

function handleSnapshot(next) {
  if (cluster) for (const service of next.services) {
    const before = cluster.services.find(each => each.name === service.name);
    if (before?.owner && before.owner !== service.owner) moved.set(service.name, { from: nameOf(before.owner), at: Date.now() });
  }
  cluster = next;
  scenario = null;   // the simulation result applied to the previous cluster state
  draw();
  loadFailureForecasts();
  setTimeout(loadHistory, HISTORY_DELAY_MS);
}

function handleServerEvent(event) {
  const [, kind, data] = event.match(/^event: (\w+)\ndata: (.*)$/s) ?? [];
  lastHeartbeatAt = performance.now();
  if (kind === 'picture') handleSnapshot(JSON.parse(data));
  else if (kind === 'beat') { durations = JSON.parse(data); if (!scenario) draw(); }
}

// Reads the server-sent events with fetch, because EventSource cannot send the access token header.
async function listen() {
  for (;;) {
    try {
      const reader = (await get('live')).body.pipeThrough(new TextDecoderStream()).getReader();
      let text = '';
      for (let part = await reader.read(); !part.done; part = await reader.read()) {
        const events = (text + part.value).split('\n\n');
        text = events.pop();
        events.forEach(handleServerEvent);
      }
    } catch { /* the daemon is unreachable: the page shows its state as stale and reconnects */ }
    await new Promise(again => setTimeout(again, 1000));
  }
}
listen();
setInterval(() => { if (isStale()) draw(); }, 1000);

addEventListener('resize', draw);
document.addEventListener('keydown', event => {
  if (event.key === 'Escape') { if (past) leavePast(); else if (scenario) leaveScenario(); else if (selected) select(selected); }
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  const names = [...document.querySelectorAll('.name')];
  const at = names.indexOf(event.target.closest?.('.name'));
  if (step && at >= 0) { names[at + step]?.focus(); event.preventDefault(); }
});
