// The search page. It lists the sections that ranking.js finds in search-index.js.

/** @typedef {{ url: string, title: string }} Page */
/** @typedef {{ page: Page, section: { anchor: string, heading: string }, part: string, passage: string }} Result */

const RESULTS_MAX = 50;
const EXCERPT_WORDS = 40;

/** The search of the manual and that of the internals. Each is built at its first use. */
const searches = new Map();

startSearch();

/** Shows the results for the query in the URL, and updates them while the reader types. */
function startSearch() {
  const input = /** @type {HTMLInputElement} */ (document.querySelector('input[name=q]'));
  const internals = /** @type {HTMLInputElement} */ (document.getElementById('Internals'));
  const parameters = new URLSearchParams(location.search);
  input.value = parameters.get('q') ?? '';
  internals.checked = parameters.has('internals');
  const update = () => {
    showResults(input.value.trim(), internals.checked);
    history.replaceState(null, '', `?${new URLSearchParams({ q: input.value })}${internals.checked ? '&internals' : ''}`);
  };
  input.addEventListener('input', update);
  internals.addEventListener('change', update);
  input.form?.addEventListener('submit', event => event.preventDefault());    // loading the page would build the index again
  input.focus();
  update();
}

/**
 * @param {string} query
 * @param {boolean} isInternal
 */
function showResults(query, isInternal) {
  if (!searches.has(isInternal)) {
    /** @type {{ isInternal: boolean }[]} */
    const pages = Reflect.get(window, 'searchIndex');
    searches.set(isInternal, new (Reflect.get(window, 'SectionSearch'))(pages.filter(page => page.isInternal === isInternal)));
  }

  /** @type {{ hits: Result[], terms: Set<string> }} */
  const { hits, terms } = searches.get(isInternal).search(query);
  document.getElementById('Results')?.replaceChildren(...hits.slice(0, RESULTS_MAX).map(hit => renderResult(hit, terms)));
  const count = hits.length === 1 ? '1 section matches' : `${hits.length} sections match`;
  const limit = hits.length > RESULTS_MAX ? ` These are the best ${RESULTS_MAX}.` : '';
  const hint = 'Type a question, a configuration key or an error code into the search field.';
  document.getElementById('Summary')?.replaceChildren(query ? `${count} "${query}".${limit}` : hint);
}

/**
 * @param {Result} result
 * @param {Set<string>} terms
 */
function renderResult({ page, section, part, passage }, terms) {
  const place = element('p', `${part} › ${page.title}`);
  place.className = 'place';
  const heading = element('h2', link(`${page.url}#${section.anchor}`, section.heading));
  return element('li', heading, place, element('p', ...excerpt(passage, terms)));
}

/**
 * Returns the words around the first match, with the matches marked.
 * @param {string} text
 * @param {Set<string>} terms
 */
function excerpt(text, terms) {
  /** @type {(text: string) => string[]} */
  const toTerms = Reflect.get(window, 'searchTerms').toTerms;
  const isMatch = (/** @type {string} */ word) => toTerms(word).some(term => terms.has(term));
  const words = text.split(' ');
  const start = Math.max(0, Math.min(words.findIndex(isMatch) - EXCERPT_WORDS / 4, words.length - EXCERPT_WORDS));
  const shown = `${start > 0 ? '… ' : ''}${words.slice(start, start + EXCERPT_WORDS).join(' ')}`;
  const pieces = shown.split(/([A-Za-z0-9]+)/).map(piece => (isMatch(piece) ? element('mark', piece) : piece));
  return start + EXCERPT_WORDS < words.length ? [...pieces, ' …'] : pieces;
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
