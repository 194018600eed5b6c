// The page for people. It draws what the daemon says and decides nothing: also "what if" is answered by the cluster's own rules.
// Text from the cluster is only ever set as text, so that no name, reason or last line of a program can become markup.
import { drawAccount, drawRefusal } from './account.js';
import { drawApplications } from './applications.js';
import { command } from './command.js';
import { closeNotice, connectDetails, drawDetails, drawNotice, drawServerAction, expireDetails, hasNotice } from './details.js';
import { $, breakable, button, clock, findControl, h, patch, verbatim } from './dom.js';
import { hideEditor, openEditor, refreshForecast, restoreEditor } from './editor.js';
import { findService, listProblems, listServices } from './grouping.js';
import { headline } from './headline.js';
import { icon } from './icons.js';
import { drawOutput } from './output.js';
import { coalesce, connectDrawing, redraw } from './pacing.js';
import { drawPastDiagram, drawPastEvent } from './past.js';
import { cluster, isCutOff, nameOf, partitionOf, partitions, setPicture } from './picture.js';
import { drawProblem, drawProblems } from './problems.js';
import { connectRoute, route } from './route.js';
import { SERVICES_IN_TRAY, drawRows, listLinks } from './rows.js';
import { drawServices, searchServices } from './services.js';
import { may, refresh, refusal, request, session, start } from './session.js';
import { leavePast, past, refreshTimeline, replaceTimeline } from './timeline.js';
import { select, showView, updateView, view } from './views.js';
import { closeScenario, drawOutcomes, drawScenario, leaveScenario, refreshWhatIf, scenario, suppose } from './scenarios.js';
import { few, list, many, sentence, span } from './words.js';

const OLD_AFTER_MS = 3000;          // without a beat of the daemon its picture is old
const POLL_MS = 500;
const POLL_WAIT_MS = 10_000;        // a request on a dead connection is given up after this time
const DRAW_AGAIN_MS = 900;          // an unchanged state is redrawn at this interval, to update the times shown
const MOVED_FOR_MS = 10 * 60_000;   // so long a service is marked that has moved
const LONG_HEADLINE_LENGTH = 70;
const READ_AGAIN_MS = 5000;         // the user's role and the history can change without a new picture
const PAST_AFTER_MS = 1500;           // what has just happened is written down by then

let ages = { now: 0, since_ms: {} };
let heard = 0;                      // when the last beat came, by this browser's clock
let wantedVia = null;               // in the demo: the node from which the user chose to view a partition
let refused = '';                   // why the server does not report the state
let drawnAt = 0;
let table = null;                   // the rows of the table, and the services from which they were made
let drawnSelection = null;          // the service or node whose details were last brought into view
const moved = new Map();            // service -> { from, at }: seen since this page is open

const isOld = () => performance.now() - heard > OLD_AFTER_MS;

// ---------- the selection, which the address holds

const selectedService = () => route.selected?.kind === 'service' ? findService(route.selected.name) : undefined;
const selectedNode = () => route.selected?.kind === 'node' ? cluster.nodes.find(node => node.name === route.selected.name) : undefined;
const selectedPart = service => service.parts.includes(route.selected.name) ? route.selected.name : service.worst;
const toggleService = service => service.name === selectedService()?.name ? deselect() : select({ kind: 'service', name: service.worst });
const toggleNode = node => node.id === selectedNode()?.id ? deselect() : select({ kind: 'node', name: node.name });

function deselect() {
  const control = selectedNode() ? `node ${selectedNode().id}` : `service ${selectedService()?.name}`;
  select(null);
  findControl(control)?.focus({ preventScroll: true });
}

let routedSelection = JSON.stringify(route.selected);
function takeRoute() {
  if (routedSelection !== JSON.stringify(route.selected)) {
    routedSelection = JSON.stringify(route.selected);
    closeScenario();
    closeNotice();
    expireDetails();
    leavePast();
  }
  if (route.view !== 'cluster') leavePast();
  redraw();
}

// On a phone, the details are below the diagram.
function revealSelection() {
  const selection = route.selected && `${route.selected.kind} ${selectedService()?.name ?? route.selected.name}`;
  if (selection && selection !== drawnSelection) {
    $('side').scrollIntoView();
    $('side').focus({ preventScroll: true });
  }
  drawnSelection = selection;
}

// ---------- the table

function describeRow(service) {
  const unready = [...new Set(service.notReady.map(each => nameOf(each.node)))];
  const problem = service.problems.find(each => each.level !== 'note')?.text.split('\n')[0];
  const remark = service.isFailing && problem || service.state !== 'running' && service.reason || problem
    || (unready.length ? `not ready: ${few(unready, 'node')}` : service.copy ? describeCopy(service.copy) : '');
  return { service, node: service.owner ? nameOf(service.owner) : '', remark };
}

function drawTable(all) {
  $('services').classList.toggle('old', isOld());
  if (view !== 'services') return drawServices(null);
  if (table?.all !== all) table = { all, rows: all.map(describeRow) };
  drawServices({ rows: table.rows, nodes: cluster.nodes.map(node => node.name), selected: selectedService()?.name ?? null, select: toggleService });
}

function showTable(search) {
  showView('services');
  searchServices(search);
}

// ---------- the head: is anybody without service, and may one go on sleeping?

function drawHead(all) {
  const [kind, title] = headline(all);
  if (isOld()) {
    document.title = `? ${cluster.cluster}: no response`;
    return patch($('head'), icon('unknown'), h('div', { class: 'summary' },
      h('h1', {}, `No response from ${cluster.asked} for ${span(performance.now() - heard)}.`),
      h('p', {}, `The current cluster state is unknown. Last status at ${clock(ages.now)}: ${title}`)));
  }
  document.title = `${{ good: '✓', warning: '▲', bad: '✖' }[kind]} ${cluster.cluster}: ${title}`;
  if ($('head').querySelector('h1')?.textContent !== title) $('spoken').textContent = title;
  patch($('head'), icon(kind), h('div', { class: 'summary' }, h('h1', { class: title.length > LONG_HEADLINE_LENGTH && 'long' }, verbatim(title)),
    h('p', {}, `${sentence(cluster.quorum.reason)} ${cluster.next}`)), drawVotes());
}

function drawVotes() {
  const votes = cluster.nodes.flatMap(node => Array(node.votes).fill(node.state === 'member' ? 'vote' : 'vote missing'));
  if (cluster.witness) votes.push(...Array(cluster.witness.votes).fill(`vote witness${cluster.witness.granted ? '' : ' missing'}`));
  votes.sort((left, right) => left.includes('missing') - right.includes('missing'));
  const boxes = votes.slice(0, 40).map(look => h('span', { class: look }));
  boxes.splice(cluster.quorum.needed, 0, h('span', { class: 'needed' }));
  return h('div', { class: 'votes', role: 'img', 'aria-label': cluster.quorum.reason }, boxes);
}

function drawBalancers() {
  const balancers = isOld() || past || scenario ? [] : cluster.balancers ?? [];
  const titles = ['Server', 'Mode', 'Health', 'Weight', 'Connections'];
  const canAct = may('operate') && cluster.quorum.quorate;
  const row = (balancer, server) => h('tr', { class: `${server.health === 'down' ? 'bad' : ''}${['drained', 'disabled'].includes(server.mode) ? ' idle' : ''}` },
    [server.name, server.mode, server.failure ? `down: ${server.failure}` : server.health || '–', server.weight, server.connections ?? '–']
      .map((value, column) => h('td', { 'data-title': titles[column] }, `${value}`)),
    canAct && h('td', {}, drawServerAction(balancer.name, server)));
  $('balancers').hidden = !balancers.length;
  patch($('balancers'), balancers.flatMap(balancer => [
    h('h2', {}, `Servers of ${balancer.name}${balancer.address ? ` at ${balancer.address}` : ''}`),
    h('table', {}, h('tr', {}, [...titles, ...canAct ? ['Action'] : []].map(title => h('th', { scope: 'col' }, title))),
      balancer.servers.map(server => row(balancer, server)))]));
}

// ---------- the picture

function drawPicture(all) {
  const rows = drawRows(cluster.nodes, (node, listed, neighbour) => drawNode(node, all, listLinks(), listed, neighbour));
  const nowhere = all.filter(service => ownerOf(service) === 0);
  const inTray = chooseShown(nowhere, SERVICES_IN_TRAY + 1);
  const trayItems = [inTray.map(drawService), inTray.length < nowhere.length && `and ${nowhere.length - inTray.length} more`];
  const running = all.filter(service => service.state === 'running');
  const failing = running.filter(service => service.isFailing).map(service => service.worst);
  const tray = !cluster.quorum.quorate && scenario?.then?.quorate ? ['With quorum, services could run here again.']
    : !cluster.quorum.quorate && partitions().length ? []
    : !cluster.quorum.quorate ? [icon('bad'), 'This node has no quorum, so it starts no services. The state of the other nodes is unknown.']
    : nowhere.length ? [nowhere.every(service => service.state === 'backup') ? 'Backup:' : 'Not running:', ...trayItems]
    : running.length < all.length && !scenario ? [icon('warning'), `${running.length} of ${many(all.length, 'service')} running.`]
    : failing.length ? [icon('warning'), `${running.length} of ${many(all.length, 'service')} running. Not healthy: ${few(failing, 'service')}.`]
    : all.length ? [icon('good'), all.length === 1 ? 'The service is running.' : all.length === 2 ? 'Both services are running.' : `All ${all.length} services are running.`] : ['No services are configured.'];
  $('picture').className = `panel${scenario ? ' scenario' : ''}${isOld() ? ' old' : ''}`;
  patch($('picture'), drawBar(), rows, cluster.witness && drawWitness(cluster.witness),
    h('div', { class: 'nowhere' }, tray.map(part => typeof part === 'string' ? h('span', {}, part) : part)),
    h('ul', { class: 'partitions', 'aria-label': 'Partitions' }, !scenario && partitions().map(drawPartition)));
}

// Returns all services if they fit. Otherwise returns the most urgent ones, which include every failing one.
function chooseShown(services, room) {
  if (services.length <= room) return services;
  const isFailing = service => service.isFailing;
  const rank = service => isFailing(service) ? -1 : scenario ? cameFrom(service) ? 0 : 1 : service.urgency - (cameFrom(service) ? 0.5 : 0);
  return services.toSorted((one, other) => rank(one) - rank(other)).slice(0, Math.max(room - 1, services.filter(isFailing).length));
}

function drawWitness({ address, votes, connected, granted, reason }) {
  const state = granted ? `gives this side ${many(votes, 'vote')}` : connected ? 'gives this side no vote' : 'unreachable';
  return h('div', { class: `arbiter${granted ? '' : ' missing'}` }, icon(granted ? 'here' : 'warning'), h('b', {}, 'Witness'), h('span', { class: 'dim' }, address),
    h('span', {}, scenario ? `now: ${state}` : state, !granted && reason ? verbatim(`: ${reason}`) : null));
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
  if (scenario) return h('div', { class: 'bar' }, h('div', {}, h('strong', {}, `What if ${scenario.title}? `), verbatim(scenario.result)), button('back to now', { class: 'act', onclick: leaveScenario }, 'Back to live view'));
  return h('div', { class: 'bar' }, h('strong', {}, 'Live'), h('span', { class: 'dim' }, `${clock(ages.now)}, as seen by ${cluster.asked}`));
}

// In a scenario, nodes and services stand where they would be.
const isThere = node => scenario?.then ? scenario.then.members.includes(node.id) : node.state === 'member';
const changeOf = service => scenario?.then?.changes.find(change => change.name === service.name);
const ownerOf = service => changeOf(service) ? changeOf(service).to : service.owner;

function drawNode(node, all, links, listed, neighbour) {
  const isLive = !scenario;
  const cutOff = isLive && isCutOff(node);
  const there = cutOff || isThere(node);
  const hasQuorum = scenario?.then ? scenario.then.quorate : cluster.quorum.quorate && !cutOff;
  const isAfterCut = isLive && neighbour && partitionOf(node) && partitionOf(neighbour) && partitionOf(node) !== partitionOf(neighbour);
  const unready = isLive && there && hasQuorum ? all.filter(service => service.notReady.some(each => each.node === node.id)) : [];
  const own = all.filter(service => ownerOf(service) === node.id);
  const left = all.filter(service => ownerOf(service) !== node.id && cameFrom(service) === node.name);
  const named = chooseShown(own, listed);
  const more = `and ${own.length - named.length} more`;
  const how = !there ? scenario ? 'would be missing' : `${{ 'held-out': 'not admitted', unreachable: { left: 'stopped', ended: 'daemon down' }[node.absence] ?? 'unreachable' }[node.state]} for ${span(ages.since_ms[node.name] ?? 0)}`
    : !hasQuorum ? 'no quorum' : node.standby ? 'standby' : own.length === 0 && all.length ? 'idle' : '';
  return h('div', { class: `node${there ? hasQuorum ? '' : ' silent' : ' missing'}`, 'aria-current': node.id === selectedNode()?.id },
    isAfterCut && h('span', { class: 'cut' }),
    links.map((link, index) => node.links[link] !== undefined || node.name === cluster.asked
      ? button(`cable ${node.id}/${link}`, {
        class: `cable${!there || !cutOff && (node.links[link] ?? 'up') !== 'up' ? ' down' : ''}`, tabindex: -1, style: { left: `${18 + index * 16}px`, height: `${17 + (links.length - index) * 10}px` },
        title: `What if this link fails? (link ${link} of ${node.name})`, 'aria-label': `link ${link}: ${node.links[link] ?? 'up'}`, onclick: () => suppose(`cable=${node.id}/${link}`, `link ${link} of ${node.name} fails`),
      }) : null),
    button(`node ${node.id}`, { class: 'name', onclick: () => toggleNode(node) },
      icon(there ? hasQuorum ? 'good' : 'bad' : 'warning'), h('b', {}, breakable(node.name)), h('span', { class: 'of' }, many(node.votes, 'vote')), how && h('span', { class: 'how' }, how)),
    node.addresses?.length > 0 && h('p', { class: 'addresses' }, node.addresses.map(address => h('span', {}, address.replace(/^\[?(.*?)\]?:\d+$/, '$1')))),
    h('ul', {}, named.map(service => h('li', {}, drawService(service))),
      named.length < own.length && h('li', { class: 'dim' }, isLive ? button(`more ${node.id}`, { class: 'more', 'aria-label': `All ${own.length} services of ${node.name}`, onclick: () => showTable(node.name) }, more) : more),
      own.length + left.length <= listed && left.map(service => h('li', {}, h('span', { class: 'service left' }, h('span', {}, breakable(service.label)), h('small', {}, ownerOf(service) ? `to ${nameOf(ownerOf(service))}` : 'not running'))))),
    unready.length > 0 && h('p', { class: 'unready' }, icon('warning'), h('span', {}, breakable(`not ready for ${few(unready.map(service => service.name), 'service')}`))));
}

function cameFrom(service) {
  const change = changeOf(service);
  if (change) return change.from ? nameOf(change.from) : null;
  const last = moved.get(service.name);
  return !scenario && last && last.from !== nameOf(service.owner) && Date.now() - last.at < MOVED_FOR_MS ? last.from : null;
}

// The role, the sync state and the lag of one copy of a resource with roles.
function describeCopy(copy) {
  const behind = copy.progress !== null ? `${copy.progress} %` : copy.lag_bytes > 0 && `${Math.ceil(copy.lag_bytes / 1024)} KiB behind`;
  const replay = copy.replay_lag_bytes > copy.lag_bytes && `replay ${Math.ceil(copy.replay_lag_bytes / 1024)} KiB behind`;
  return [copy.role, copy.sync_state.replace('-', ' '), behind, replay, copy.pending_restart && 'pending restart', copy.position].filter(Boolean).join(', ');
}

// The present state says nothing about a service that the scenario changes.
function drawService(service) {
  const isPresent = !changeOf(service);
  const from = cameFrom(service);
  const status = `${service.isFailing && service.parts.length > 1 ? `${service.worst} ` : ''}${service.status}`;
  const note = isPresent && service.status !== 'running' ? status : isPresent && service.copy ? describeCopy(service.copy) : from && ownerOf(service) ? `from ${from}` : null;
  return button(`service ${service.name}`, {
    class: `service ${isPresent ? service.look : ''}${from ? ' came' : ''}`, title: service.label, 'aria-current': service.name === selectedService()?.name, onclick: () => toggleService(service),
  }, h('span', { class: 'label' }, isPresent && icon(service.shape), h('span', {}, breakable(service.label))), note && h('small', {}, note),
  service.address ? h('small', { class: 'address' }, service.address) : null);
}

// ---------- details, and what if

function drawSide(all) {
  if (past) return patch($('side'), drawPastEvent(past));
  if (isOld()) return patch($('side'), h('section', {}, h('h2', {}, 'What to do'), h('p', {}, `Check that membershipd is running on ${cluster.asked}, or run this on another node:`), command('mbr status'),
    session?.user ? h('p', {}, 'If this address has moved to another node, reload the page to accept the certificate of that node.') : null));
  const [node, service] = [selectedNode(), selectedService()];
  patch($('side'), drawNotice(), scenario ? drawScenario(scenario) : node ? drawMachine(node, all) : service ? drawReason(service) : route.selected ? drawUnknown(route.selected) : drawOutcomes());
}

const drawUnknown = ({ kind, name }) => h('section', {}, h('h2', {}, 'Not found'), h('p', {}, verbatim(`This cluster has no ${kind} named ${name}.`)), drawClose());
const drawClose = () => button('deselect', { class: 'act close', 'aria-label': 'Close the details', onclick: deselect }, 'Close');

function drawMachine(node, all) {
  const own = all.filter(service => service.owner === node.id);
  const ask = (question, title, label) => button(question, { class: 'act', onclick: () => suppose(question, title) }, label);
  return h('section', {}, h('h2', {}, 'Node'), h('h3', {}, node.name), drawClose(),
    h('p', {}, own.length ? `Runs ${list(own.slice(0, 12).map(service => service.label))}${own.length > 12 ? ` and ${own.length - 12} more` : ''}.` : 'Runs no services.'),
    Object.entries(node.links).map(([link, state]) => h('p', { class: 'dim' }, `Link ${link}: ${state}`)),
    all.flatMap(service => service.notReady).filter(each => each.node === node.id).map(each => drawNotReady(`Not ready for ${each.part}`, each)),
    session && drawDetails(`node?id=${node.id}`, node.name),
    h('h2', {}, `What if ${node.name} …`),
    h('div', { class: 'acts' }, node.state === 'member'
      ? [ask(`power=${node.id}`, `${node.name} loses power`, 'loses power'), node.standby ? ask(`online=${node.id}`, `${node.name} leaves standby`, 'leaves standby') : ask(`standby=${node.id}`, `${node.name} enters standby`, 'enters standby for maintenance'),
        listLinks().map(link => ask(`cable=${node.id}/${link}`, `link ${link} of ${node.name} fails`, `loses link ${link}`))]
      : ask(`back=${node.id}`, `${node.name} rejoins`, 'rejoins')));
}

const drawNotReady = (subject, { code, reason }) =>
  h('p', { class: 'unready' }, icon('warning'), h('span', {}, h('b', {}, subject), verbatim(`: ${sentence(reason || code.replaceAll('-', ' '))}`)));

function drawReason(service) {
  const others = cluster.nodes.filter(node => node.state === 'member' && node.id !== service.owner && !service.copyOf);
  const part = selectedPart(service);
  const problem = service.problems.find(each => each.level !== 'note');
  const explanation = [
    problem && h('div', { class: `problem ${problem.level}` }, drawProblem(problem)),
    service.reason && [h('h2', {}, 'Reason'), h('p', {}, verbatim(sentence(service.reason)))],
    service.notReady.map(each => drawNotReady(`${nameOf(each.node)} is not ready for ${each.part}`, each)),
    command(`mbr why ${service.worst}`),
  ];
  return h('section', {}, h('h2', {}, 'Service'), h('h3', {}, service.label), drawClose(),
    h('p', { class: 'status' }, icon(service.shape), service.owner ? `${service.status} on ${nameOf(service.owner)}` : service.status),
    session && service.parts.length > 1 && [h('h2', {}, 'Resources'), h('div', { class: 'acts' }, service.parts.map(name =>
      button(`part ${name}`, { class: 'act view', 'aria-pressed': `${name === part}`, onclick: () => select({ kind: 'service', name }) }, name)))],
    session ? drawDetails(`resource?name=${encodeURIComponent(part)}`, part, explanation) : explanation,
    // An operator's actions show their what-if results, so these questions would only repeat them.
    !may('operate') && h('h2', {}, `What if ${service.name} …`),
    !may('operate') && h('div', { class: 'acts' }, others.map(node => button(`move ${node.id}`, { class: 'act', onclick: () => suppose(`move=${encodeURIComponent(service.name)}/${node.id}`, `${service.name} moves to ${node.name}`) }, `moves to ${node.name}`)),
      service.state === 'stopped'
        ? button('start', { class: 'act', onclick: () => suppose(`start=${encodeURIComponent(service.name)}`, `${service.name} is started`) }, 'is started')
        : button('stop', { class: 'act', onclick: () => suppose(`stop=${encodeURIComponent(service.name)}`, `${service.name} is stopped`) }, 'is stopped')));
}

// ---------- drawing, and what comes from the daemon

function draw() {
  drawRefusal();
  if (refusal) return hideEditor();
  restoreEditor();
  if (!cluster) return isOld() && drawSilence();
  drawnAt = performance.now();
  if (updateView() && view === 'configuration') openEditor();
  if (past) closeScenario();
  drawAccount(cluster.cluster, isOld() ? cluster.asked : null);
  const focus = document.activeElement?.dataset?.name;
  const all = listServices();
  drawHead(all);
  drawProblems(isOld() ? [] : listProblems());
  drawBalancers();
  if (view !== 'cluster') patch($('picture'));
  else if (past) drawPastDiagram(past);
  else drawPicture(all);
  drawTable(all);
  if (view === 'applications') drawApplications();
  if (view === 'cluster' || view === 'services') drawSide(all);
  drawOutput(session && selectedService() && !past && !isOld() ? selectedPart(selectedService()) : null);
  document.body.classList.toggle('in-past', past !== null);
  document.body.classList.toggle('inspecting', Boolean(route.selected || scenario || past || hasNotice()));
  if (focus) findControl(focus)?.focus({ preventScroll: true });
  revealSelection();
}

// The page was opened while its daemon was down.
function drawSilence() {
  drawAccount('', '');
  patch($('head'), icon('unknown'), h('div', { class: 'summary' }, h('h1', {}, 'Connecting to the daemon: no response.'),
    h('p', {}, 'The cluster state is unknown. Check that membershipd is running on this node, or use another node.'), refused ? h('p', {}, refused) : null));
}

function takePicture(next) {
  const isSameSource = cluster?.asked === next.asked;
  // A node without quorum knows only old owners, so a change from or to its view is not a move.
  if (isSameSource || cluster?.quorum.quorate && next.quorum.quorate) for (const service of next.services) {
    const before = cluster.services.find(each => each.name === service.name);
    if (before?.owner && before.owner !== service.owner) moved.set(service.name, { from: nameOf(before.owner), at: Date.now() });
  }
  setPicture(next);
  if (wantedVia && !partitions().length) viewFrom(null);
  expireDetails();
  refreshWhatIf();
  if (!isSameSource) replaceTimeline();
  redraw();
  refreshForecast();
  setTimeout(() => { refreshTimeline(); expireDetails(); }, PAST_AFTER_MS);
}

function take(event) {
  const [, kind, data] = event.match(/^event: (\w+)\ndata: (.*)$/s) ?? [];
  const wasOld = isOld();
  heard = performance.now();
  if (kind === 'picture') takePicture(JSON.parse(data));
  else if (kind === 'beat') { ages = JSON.parse(data); if (wasOld || heard - drawnAt >= DRAW_AGAIN_MS) redraw(); }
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
connectDrawing(draw);
connectRoute(takeRoute);
connectDetails(suppose);
start(redraw).then(listen);
setInterval(() => { if (isOld()) redraw(); }, 1000);
setInterval(coalesce(async () => { if (!refusal) await refresh(); }), READ_AGAIN_MS);
setInterval(() => { if (cluster && !refusal && view === 'cluster') refreshTimeline(); }, READ_AGAIN_MS);

addEventListener('resize', redraw);
document.addEventListener('keydown', event => {
  if (view === 'configuration' || view === 'applications') return;
  if (event.key === 'Escape') { if (past) leavePast(); else if (closeNotice()) redraw(); else if (scenario) leaveScenario(); else if (route.selected) deselect(); }
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  const names = [...document.querySelectorAll('button.name')];
  const at = names.indexOf(event.target.closest?.('.name'));
  if (step && at >= 0) { names[at + step]?.focus(); event.preventDefault(); }
});
