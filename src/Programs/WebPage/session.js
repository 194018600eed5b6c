// Who uses the page: the secret of `mbr page`, a session after a login, or nobody on the daemon's read-only page.
import { HANDOVER, LOGIN_PREFIX, isSessionLink, localSecret, rememberRoute, replaceRoute, resumeRoute, route } from './route.js';

/**
 * @typedef {object} Session
 * @property {string} user Empty without a login.
 * @property {string} role
 * @property {string[]} roles The role, and all that it includes.
 * @property {boolean} configure
 * @property {number} expires
 * @property {{ name: string, url: string }[]} nodes
 */

/** @typedef {{ ok: boolean, status: number, text: string }} Answer The status is 0 if the server did not respond. */

const TOKEN_KEY = 'membership-session';
const NODES_KEY = 'membership-nodes';
const FAREWELL_KEY = 'membership-farewell';
const LOGIN_PATH = 'login';
const HANDOVER_WAIT_MS = 5000;
const LOGOUT_WAIT_MS = 10_000;
const UNAUTHORIZED = 401;

/** @type {Session | null} */
export let session = null;

/** @type {string | null} Why the server shows nothing to this browser. */
export let refusal = null;

let onChange = () => {};
let hasWork = () => false;

/** Why this tab's previous session has ended. */
let farewell = sessionStorage.getItem(FAREWELL_KEY) || null;
sessionStorage.removeItem(FAREWELL_KEY);

/** While the tab logs out or reloads, the refusals of its other requests are expected. */
let isLeaving = false;

const getSecret = () => localSecret ?? (location.protocol === 'https:' ? localStorage.getItem(TOKEN_KEY) : null);

/**
 * Returns the pages of all nodes. They are remembered, because they are needed most when this node's daemon does not respond.
 * @returns {Session['nodes']}
 */
export const listNodes = () => session?.nodes ?? (getSecret() && !localSecret ? JSON.parse(localStorage.getItem(NODES_KEY) ?? '[]') : []);

/** @param {() => boolean} test Returns whether a reload would lose something that the user has typed. */
export function watchWork(test) {
  hasWork = test;
}

/** @param {string} role */
export const may = role => session?.roles.includes(role) ?? false;

/**
 * Paths are relative, so that a reverse proxy can serve the page below any path.
 * @param {string} path
 * @param {RequestInit} [options]
 */
export async function request(path, options = {}) {
  const secret = getSecret();
  const response = await fetch(path, { headers: secret ? { 'X-Membership-Secret': secret } : {}, ...options });
  if (response.status !== UNAUTHORIZED || path === LOGIN_PATH) return response;
  const reason = refusal ?? farewell ?? await response.clone().text();
  if (secret === getSecret() && !isLeaving) refuse(reason);
  return response;
}

/**
 * Makes a request that never throws.
 * @param {string} path
 * @param {RequestInit} [options]
 * @returns {Promise<Answer>}
 */
export async function send(path, options) {
  try {
    const response = await request(path, options);
    return { ok: response.ok, status: response.status, text: (await response.text()).trim() };
  } catch {
    return { ok: false, status: 0, text: 'The node is not responding.' };
  }
}

/** Reads the user's rights, which can change with the configuration. */
export async function refresh() {
  if (!getSecret()) return;
  const answer = await send('session');
  if (answer.ok && !isLeaving) [session, refusal, farewell] = [JSON.parse(answer.text), null, null];
  if (session?.user) localStorage.setItem(NODES_KEY, JSON.stringify(session.nodes));
  onChange();
}

/**
 * Uses the link with which the page was opened.
 * @param {() => void} changed Called when the session begins, changes or ends.
 */
export async function start(changed) {
  onChange = changed;
  addEventListener('hashchange', useLink);
  addEventListener('storage', event => { if (event.key === TOKEN_KEY) useNewToken(); });   // a login or logout in another tab
  await useLink();
}

/** @param {string} link A link from `mbr page login`, whose address may be another one than that of this page. */
export async function logIn(link) {
  const code = encodeURIComponent(link.trim().split(LOGIN_PREFIX).at(-1) ?? '');
  const answer = await send(LOGIN_PATH, { method: 'POST', headers: { 'X-Membership-Secret': code } });
  if (answer.ok) {
    localStorage.setItem(TOKEN_KEY, answer.text);
    resumeRoute();
  }
  await (answer.ok ? useNewToken() : refresh());
  if (!answer.ok && (!session || refusal !== null)) refuse(answer.status === UNAUTHORIZED ? 'The link is incomplete.' : answer.text);
}

export async function logOut() {
  isLeaving = true;
  const answer = await send('logout', { method: 'POST', signal: AbortSignal.timeout(LOGOUT_WAIT_MS) });
  for (const key of [NODES_KEY, TOKEN_KEY]) localStorage.removeItem(key);
  replaceRoute({ view: 'cluster', selected: null });
  clearTab(answer.ok ? answer.text : 'This browser has forgotten its session, but could not end it. Use `mbr page revoke`.');
}

/**
 * Opens the page of another node in a new tab, and hands the session over. No URL contains the token.
 * @param {string} url
 */
export function continueAt(url) {
  const { origin } = new URL(url);
  const tab = open(url + HANDOVER);
  addEventListener('message', event => {
    if (tab && event.source === tab && event.origin === origin) tab.postMessage(getSecret(), origin);
  });
}

/**
 * A tab with unsaved work remembers its ended session, so that the next login shows whether the same user continues.
 * @param {string} reason
 */
function refuse(reason) {
  if (session && !hasWork()) return clearTab(reason);
  refusal = reason.trim();
  rememberRoute();
  onChange();
}

/**
 * Reloads the page, so that nothing that the session has read remains for the tab's next user.
 * @param {string} reason
 */
function clearTab(reason) {
  [session, isLeaving] = [null, true];
  sessionStorage.setItem(FAREWELL_KEY, reason.trim());
  document.body.hidden = true;
  location.reload();
}

/** A tab keeps its draft if the same user has logged in again with the same rights. */
async function useNewToken() {
  const describe = () => `${session?.user} ${session?.role} ${session?.configure}`;
  const before = session && describe();
  if (before && !getSecret()) return clearTab('');
  await refresh();
  if (before && before !== describe() && !isLeaving) clearTab('');
}

async function useLink() {
  const { hash } = location;
  if (isSessionLink(hash)) replaceRoute(route);
  else if (refusal !== null) rememberRoute();
  if (hash === HANDOVER) await receiveToken();
  await (hash.startsWith(LOGIN_PREFIX) ? logIn(hash) : refresh());
}

/** @returns {Promise<void>} */
const receiveToken = () => new Promise(resolve => {
  const waiting = new AbortController();
  waiting.signal.addEventListener('abort', () => resolve());
  setTimeout(() => waiting.abort(), HANDOVER_WAIT_MS);
  addEventListener('message', event => {
    if (event.source !== window.opener || !/^[0-9a-f]+$/.test(event.data)) return;
    localStorage.setItem(TOKEN_KEY, event.data);
    waiting.abort();
  }, { signal: waiting.signal });
  window.opener?.postMessage('ready', '*');
});
