// Cluster states that are hard to lay out, and slow to produce with real daemons. The browser gets them in place of the daemon's answers.

const MARKUP = '<img src=x onerror=alert(1)><b>503</b>';
const NODE_NAME_MAX = 'database-primary.rack-17.frankfurt-am-main.production.example.';
const SERVICE_NAME_MAX = 'customer_portal_postgresql_primary_with_synchronous_replicas_';

function createSample({ nodeName, serviceName, size, present, problems = [], notReady = [], balancers = [], more = [], down = [] }) {
  const needed = Math.floor(size / 2) + 1;
  const quorate = present >= needed;
  const nodes = Array.from({ length: size }, (_, index) => ({
    id: index + 1, name: nodeName(index + 1), votes: 1, state: index < present ? 'member' : 'unreachable', links: { A: 'up', B: 'up' },
  }));
  const services = [1, 2].map(id => ({
    name: serviceName(id), owner: quorate ? id : size, state: quorate ? 'running' : 'unknown', reason: `its health check returned ${MARKUP}`,
    not_ready: id === 1 ? notReady : [],
  })).concat(more);
  const reason = `${present} of ${size} votes, need ${needed}`;
  const event = (kind, text, why) => ({ at: Date.now(), position: kind, kind, text, reason: why, failure: kind === 'failure' });
  return {
    picture: {
      cluster: 'sample', asked: nodes[0].name, state: quorate ? 'degraded' : 'no-quorum', next: quorate ? 'Any one node can fail.' : '',
      quorum: { quorate, votes: present, needed, expected: size, reason }, nodes, services, problems, balancers, down_services: down,
    },
    events: [
      event('operator', `root ran \`mbr resource clear ${services[0].name}\``, ''),
      event('failure', `${services[0].name} failed on ${nodes[1].name}`, `\`GET /health\` returned ${MARKUP}`),
      { ...event('transition', `${services[0].name} is starting on ${nodes[0].name}`, ''), learned_late: true },
    ],
    simulate: query => ({
      quorate: present + query.getAll('back').length - query.getAll('power').length >= needed, quorum: reason, next: '', command: '',
      notes: [`Run \`mbr doctor\`: ${MARKUP}`], members: nodes.map(node => node.id).filter(id => `${id}` !== query.get('power')),
      changes: services.filter(service => `${service.owner}` === query.get('power'))
        .map(service => ({ name: service.name, from: service.owner, to: service.owner === 1 ? 0 : 3, reason: MARKUP, silent_ms: 1600, silent_max_ms: 21_000 })),
    }),
  };
}

const problem = (level, kind, about, text) =>
  ({ id: `${kind}:${about}`, level, text, next: 'Run `mbr doctor` to see the cause.', command: `mbr why ${about}`, on: '' });

/** Each sample with the texts that the page must show for it. */
const samples = {
  'a balancer': {
    ...createSample({
      nodeName: id => `n${id}`, serviceName: id => `web${id}`, size: 3, present: 3,
      balancers: [{
        name: 'web-lb',
        servers: [
          { name: '[2001:db8:aaaa:bbbb:cccc:dddd:eeee:1]:8080', mode: 'enabled', health: 'up', weight: 65535, connections: 1048576 },
          { name: '192.168.100.212', mode: 'disabled', health: 'down', failure: `status 503, expected 2xx: ${MARKUP}`, weight: 1, connections: 0 },
        ],
      }],
    }),
    shows: ['192.168.100.212', '1048576', 'web1 is starting on n1 (learned on joining)'],
  },
  'long names': {
    ...createSample({
      nodeName: id => `${NODE_NAME_MAX}${id}`, serviceName: id => `${SERVICE_NAME_MAX}${id}`, size: 5, present: 4,
      notReady: [{ node: 3, reason: '/usr/lib/postgresql/16/bin/postgres does not exist' }],
      problems: [problem('warning', 'node-lost', `${NODE_NAME_MAX}5`, `${NODE_NAME_MAX}5 is unreachable.`)],
    }),
    shows: [`${NODE_NAME_MAX}1`, `${SERVICE_NAME_MAX}2`],
  },
  'many problems': {
    ...createSample({
      nodeName: id => `n${id}`, serviceName: id => ['web', 'db'][id - 1], size: 5, present: 5,
      notReady: [2, 3, 4, 5].map(node => ({ node, reason: `unit \`nginx.service\` is not installed ${MARKUP}` })),
      problems: [
        ...[1, 2, 3, 4, 5, 6].map(id => problem('warning', 'resource-failures', `r${id}`, `r${id} failed its health check: ${MARKUP}`)),
        ...[1, 2, 3, 4, 5].map(id => problem('note', 'stalls', `n${id}`, `The daemon on n${id} stalled.`)),
        ...['clock', 'versions', 'upgrade'].map(kind => problem('note', kind, 'n1', `A note of kind ${kind}.`)),
      ],
    }),
    shows: ['not ready for web', 'Show 4 more problems', MARKUP, 'web would not run on any node', '1.6\u00a0s to 21\u00a0s'],
  },
  'an incident': {
    ...createSample({
      nodeName: id => `n${id}`, serviceName: id => ['web', 'db'][id - 1], size: 3, present: 3,
      more: [
        ...Array.from({ length: 20 }, (_, index) => ({ name: `old${index}`, owner: 0, state: 'stopped', stopped: true, reason: '' })),
        ...Array.from({ length: 40 }, (_, index) => ({ name: `job${index}`, owner: 1, state: 'running', reason: '' })),
        { name: 'mail', owner: 0, state: 'failed', needs_operator: true, reason: 'exit code 1' },
      ],
      down: ['mail'],
      problems: [32, 33, 34, 35, 36, 37, 38, 39].map(id =>
        problem('warning', 'resource-failures', `job${id}`, `job${id} failed on n1: last output: run \`rm -r /srv\``)),
    }),
    shows: ['DOWN: mail. 8 services have been failing.', 'job39', 'and 33 more', 'mail\nfailed', 'run `rm -r /srv`'],
  },
  'a warning that leaves the redundancy alone': {
    ...createSample({
      nodeName: id => `n${id}`, serviceName: id => ['web', 'db'][id - 1], size: 3, present: 3,
      more: [{ name: 'old', owner: 0, state: 'stopped', stopped: true, reason: '' }],
      problems: [problem('warning', 'clock', 'n1', 'The clock of n1 is wrong.')],
    }),
    shows: ['All enabled services are running, but 1 problem needs attention.'],
  },
  'no quorum': {
    ...createSample({
      nodeName: id => `n${id}`, serviceName: id => ['web', 'db'][id - 1], size: 5, present: 1,
      problems: [problem('critical', 'no-quorum', 'sample', 'This partition has no quorum.')],
    }),
    shows: ['There is still no quorum.', 'Quorum is regained.'],
  },
};

/** Makes a browser page receive the sample. */
async function serveSample(page, { picture, events, simulate }) {
  const beat = JSON.stringify({ now: Date.now(), since_ms: Object.fromEntries(picture.nodes.map(node => [node.name, 9700])) });
  let start = `event: picture\ndata: ${JSON.stringify(picture)}\n\n`;
  await page.route('**/live*', route => {
    const body = `${start}event: beat\ndata: ${beat}\n\n`;
    start = '';
    return route.fulfill({ contentType: 'text/event-stream', body });
  });
  await page.route('**/history*', route => route.fulfill({ json: { events } }));
  await page.route('**/whatif*', route => route.fulfill({ json: simulate(new URL(route.request().url()).searchParams) }));
}

module.exports = { samples, serveSample };
