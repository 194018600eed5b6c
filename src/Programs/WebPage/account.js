// The bar with the cluster's name, the views and the user, and the screen of a browser that is not logged in.
import { $, act, breakable, button, capitalize, clock, fill, h, rich } from './dom.js';
import { continueAt, listNodes, logIn, logOut, refusal, session } from './session.js';
import { mayView, showView, view } from './views.js';

/** @type {string | null} */
let shownRefusal = null;

/**
 * @param {string} cluster The cluster's name. Empty if it is unknown.
 * @param {string | null} silentNode The node of this page, if it does not respond. Empty if its name is unknown.
 */
export function drawAccount(cluster, silentNode) {
  const others = silentNode === null ? [] : listNodes().filter(node => node.name !== silentNode && new URL(node.url).origin !== location.origin);
  $('account').hidden = !cluster && !session?.user && !others.length;
  fill($('account'),
    cluster ? [
      h('strong', { id: 'cluster-name' }, breakable(cluster)), drawView('Cluster', 'cluster'), drawView('Services', 'services'),
      drawView('Groups and locks', 'applications'), drawView('Configuration', 'configuration'),
    ] : null,
    others.map(node => act(`Continue at ${node.name}`, () => continueAt(node.url))),
    session?.user ? [h('span', { class: 'dim' }, `${session.user}, role ${session.role}, until ${clock(session.expires)}`), act('Log out', logOut)] : null);
}

/**
 * @param {string} label
 * @param {import('./views.js').View} target
 */
const drawView = (label, target) =>
  mayView(target) && button(label, { class: 'act view', 'aria-pressed': `${view === target}`, onclick: () => showView(target) }, label);

/** Shows or removes the screen that asks for a login. */
export function drawRefusal() {
  if (refusal === shownRefusal) return;
  shownRefusal = refusal;
  document.body.classList.toggle('refused', refusal !== null);
  $('login').hidden = refusal === null;
  if (refusal === null) return fill($('login'));
  document.title = 'Membership: log in';
  const link = h('input', { id: 'link', required: '', autocomplete: 'off', spellcheck: 'false' });
  /** @param {SubmitEvent} event */
  const submit = event => {
    event.preventDefault();
    logIn(link.value);
  };
  fill($('login'), h('h1', {}, 'Log in'), h('p', { role: 'alert' }, rich(capitalize(refusal))),
    session && h('p', {}, 'This tab keeps your draft of the configuration if you log in again without reloading it.'),
    h('p', {}, 'Run this command on the node that serves this page:'), h('p', {}, h('code', { class: 'command' }, 'mbr page login')),
    h('form', { onsubmit: submit }, h('div', { class: 'field' }, h('label', { for: link.id }, 'Open the link that it prints, or paste it here'), link),
      h('div', { class: 'acts' }, button('log in', { type: 'submit', class: 'act' }, 'Log in'))));
}
