// The search page. It lists the sections that ranking.js finds in search-index.js.

/** @typedef {{ page: { url: string, title: string }, section: { anchor: string, heading: string, text: string }, part: string }} Result */

const RESULTS_MAX = 50;
const EXCERPT_LENGTH = 220;

startSearch(query => Reflect.get(window, 'rankSections')(Reflect.get(window, 'searchIndex'), query));

/**
 * Shows the results for the query in the URL, and updates them while the reader types.
 * @param {(query: string) => { hits: Result[], words: RegExp[], isPartial: boolean }} search
 */
function startSearch(search) {
  const input = /** @type {HTMLInputElement} */ (document.querySelector('input[name=q]'));
  const summary = /** @type {HTMLElement} */ (document.getElementById('Summary'));
  const list = /** @type {HTMLElement} */ (document.getElementById('Results'));
  const update = () => {
    const query = input.value.trim();
    const { hits, words, isPartial } = search(query);
    const anyWord = new RegExp(`(${words.map(word => word.source).join('|')})`, 'i');
    list.replaceChildren(...hits.slice(0, RESULTS_MAX).map(hit => renderResult(hit, anyWord)));
    const count = hits.length === 1 ? '1 section matches' : `${hits.length} sections match`;
    const limit = hits.length > RESULTS_MAX ? ` These are the best ${RESULTS_MAX}.` : '';
    const found = `${count} ${isPartial && hits.length > 0 ? 'only some words of ' : ''}"${query}".${limit}`;
    summary.textContent = query ? found : 'Type words, a configuration key or an error code into the search field.';
  };
  input.value = new URLSearchParams(location.search).get('q') ?? '';
  input.addEventListener('input', () => {
    update();
    history.replaceState(null, '', `?${new URLSearchParams({ q: input.value })}`);
  });
  input.focus();
  update();
}

/**
 * @param {Result} result
 * @param {RegExp} anyWord
 */
function renderResult({ page, section, part }, anyWord) {
  const place = element('p', `${part} › ${page.title}`);
  place.className = 'place';
  // split() returns the captured words at the odd indexes.
  const pieces = excerpt(section.text, anyWord).split(anyWord).map((piece, index) => (index % 2 ? element('mark', piece) : piece));
  return element('li', element('h2', link(`${page.url}#${section.anchor}`, section.heading)), place, element('p', ...pieces));
}

/**
 * Returns whole words around the first match.
 * @param {string} text
 * @param {RegExp} anyWord
 */
function excerpt(text, anyWord) {
  const start = text.lastIndexOf(' ', text.search(anyWord) - EXCERPT_LENGTH / 3) + 1;
  const end = text.indexOf(' ', start + EXCERPT_LENGTH);
  return `${start > 0 ? '… ' : ''}${end < 0 ? text.slice(start) : `${text.slice(start, end)} …`}`;
}

/**
 * @param {string} url
 * @param {string} text
 */
function link(url, text) {
  const anchor = element('a', text);
  anchor.setAttribute('href', url);
  return anchor;
}

/**
 * @param {string} tag
 * @param {...(Node | string)} children
 */
function element(tag, ...children) {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}
