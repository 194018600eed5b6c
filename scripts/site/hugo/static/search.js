// The search page. It finds the sections that contain every word of the query, and lists them by page.

/** @typedef {{ anchor: string, heading: string, text: string }} Section */
/** @typedef {{ url: string, title: string, sections: Section[] }} Page */
/** @typedef {{ page: Page, sections: Section[], score: number }} Result */

const SECTIONS_PER_PAGE_MAX = 3;
const EXCERPT_LENGTH = 220;
const ENDING = '(?:ing|ed|es|e|s)';

startSearch(Reflect.get(window, 'searchIndex'));   // search-index.js defines it

/**
 * Shows the results for the query in the URL, and updates them while the reader types.
 * @param {Page[]} pages
 */
function startSearch(pages) {
  const input = /** @type {HTMLInputElement} */ (document.querySelector('input[name=q]'));
  const summary = /** @type {HTMLElement} */ (document.getElementById('Summary'));
  const list = /** @type {HTMLElement} */ (document.getElementById('Results'));
  const update = () => {
    const query = input.value.trim();
    const words = query.toLowerCase().split(/\s+/).filter(Boolean).map(toPattern);
    const results = query ? search(pages, words) : [];
    const anyWord = new RegExp(`(${words.map(word => word.source).join('|')})`, 'i');
    list.replaceChildren(...results.map(result => renderResult(result, anyWord)));
    const count = results.length === 1 ? '1 page matches' : `${results.length} pages match`;
    summary.textContent = query ? `${count} "${query}".` : 'Type words, a configuration key or an error code into the search field.';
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
 * Returns a pattern for the words that begin with this one or differ only in their ending: "fencing" also finds "fenced".
 * @param {string} word
 */
function toPattern(word) {
  const start = /^[a-z0-9]/.test(word) ? '(?<![a-z0-9])' : '';
  const literal = word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  const stem = word.match(`^([a-z]{4,}?)${ENDING}$`)?.[1];
  const otherEndings = stem ? `|${stem}${ENDING}?(?![a-z])` : '';
  return new RegExp(`${start}(?:${literal}[a-z]*${otherEndings})`, 'gi');
}

/**
 * Returns the matching pages, best first. A word counts most in the title of a page, then in a heading, then in the text.
 * @param {Page[]} pages
 * @param {RegExp[]} words
 * @returns {Result[]}
 */
function search(pages, words) {
  const results = [];
  for (const page of pages) {
    const matches = page.sections
      .map(section => ({ section, scores: words.map(word => scoreSection(page, section, word)) }))
      .filter(({ scores }) => scores.every(score => score > 0))
      .map(({ section, scores }) => ({ section, score: scores.reduce((sum, score) => sum + score) }))
      .sort((first, second) => second.score - first.score);
    if (matches.length === 0) continue;
    const best = matches.slice(0, SECTIONS_PER_PAGE_MAX).map(match => match.section);
    const sections = page.sections.filter(section => best.includes(section));
    results.push({ page, sections, score: matches[0].score + Math.log(matches.length) });
  }
  return results.sort((first, second) => second.score - first.score);
}

/**
 * @param {Page} page
 * @param {Section} section
 * @param {RegExp} word
 */
function scoreSection(page, section, word) {
  const count = (/** @type {string} */ text) => text.match(word)?.length ?? 0;
  return (count(page.title) ? 6 : 0) + (count(section.heading) ? 3 : 0) + Math.log1p(count(section.text));
}

/**
 * @param {Result} result
 * @param {RegExp} anyWord
 */
function renderResult({ page, sections }, anyWord) {
  const excerpts = sections.map(section => {
    const heading = section.heading === page.title ? [] : [link(`${page.url}#${section.anchor}`, section.heading)];
    // split() returns the captured words at the odd indexes.
    const parts = excerpt(section.text, anyWord).split(anyWord).map((part, index) => (index % 2 ? element('mark', part) : part));
    return element('p', ...heading, ...parts);
  });
  return element('li', element('h2', link(page.url, page.title)), ...excerpts);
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
