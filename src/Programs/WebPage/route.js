// The page's address: `#view=services`, `#service=NAME`, `#node=NAME`, or a view with one of the others. Alerts link to these.
// The access token of `mbr page` comes first, as in `#0a1b&service=web`.

/** @typedef {'cluster' | 'services' | 'applications' | 'configuration'} View */
/** @typedef {{ kind: 'service' | 'node', name: string }} Selection */
/** @typedef {{ view: View, selected: Selection | null }} Route */

export const LOGIN_PREFIX = '#login=';
export const HANDOVER = '#continue';

/** @type {View[]} */
const VIEWS = ['cluster', 'services', 'applications', 'configuration'];

/** @type {Selection['kind'][]} */
const KINDS = ['service', 'node'];

const WANTED_KEY = 'membership-wanted';
const WANTED_FOR_MS = 30 * 60_000;

const readSecret = () => location.hash.match(/^#([0-9a-f]+)(&|$)/)?.[1] ?? null;

export const localSecret = readSecret();

export let route = parse(location.hash);

let onChange = () => {};

/** @param {() => void} changed */
export function connectRoute(changed) {
  onChange = changed;
  addEventListener('hashchange', () => {
    if (isSessionLink(location.hash)) return;
    if (readSecret() && readSecret() !== localSecret) location.reload();
    else replaceRoute(parse(location.hash));
  });
}

/** @param {string} hash */
export const isSessionLink = hash => hash === HANDOVER || hash.startsWith(LOGIN_PREFIX);

/**
 * Goes to another address, from which the Back button returns.
 * @param {Route} next
 */
export function navigate(next) {
  if (format(next) !== format(route)) history.pushState(null, '', location.pathname + location.search + format(next));
  route = next;
  onChange();
}

/** @param {Route} next */
export function replaceRoute(next) {
  history.replaceState(null, '', location.pathname + location.search + format(next));
  route = next;
  onChange();
}

/** Stores the selection of a tab that has no session, because the link of `mbr page login` often opens another tab. */
export function rememberRoute() {
  if (route.selected) localStorage.setItem(WANTED_KEY, JSON.stringify({ hash: format(route), until: Date.now() + WANTED_FOR_MS }));
}

/** Goes to the stored selection after a login, unless this tab has one of its own. */
export function resumeRoute() {
  const wanted = JSON.parse(localStorage.getItem(WANTED_KEY) ?? 'null');
  localStorage.removeItem(WANTED_KEY);
  if (wanted?.until > Date.now() && route.view === 'cluster' && !route.selected) replaceRoute(parse(wanted.hash));
}

/**
 * @param {string} hash
 * @returns {Route}
 */
function parse(hash) {
  const fields = new URLSearchParams(hash.slice(1));
  const kind = KINDS.find(each => fields.get(each));
  const view = VIEWS.find(each => each === fields.get('view')) ?? 'cluster';
  return { view, selected: kind ? { kind, name: fields.get(kind) ?? '' } : null };
}

/** @param {Route} route */
function format({ view, selected }) {
  const fields = [localSecret, view !== 'cluster' && `view=${view}`, selected && `${selected.kind}=${encodeURIComponent(selected.name)}`];
  return fields.some(Boolean) ? `#${fields.filter(Boolean).join('&')}` : '';
}
