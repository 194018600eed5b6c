// Ranks the sections of the site for a query. MiniSearch scores each term with BM25, and this script combines those scores.
// All scripts of the search are classic ones, because a browser loads no modules from file://.

/** @typedef {{ anchor: string, heading: string, parent: string, keywords: string[], passages: string[] }} Section */
/** @typedef {{ url: string, title: string, isInternal: boolean, sections: Section[] }} Page */
/** @typedef {{ page: Page, section: Section, part: string, passage: string, score: number }} Hit */
/** @typedef {{ id: number, score: number, terms: string[] }} Match */
/**
 * One word of a query: the terms that count as that word, its score in each section, and how rare it is.
 * @typedef {{ terms: Set<string>, scores: Map<number, number>, rarity: number }} Word
 */

/**
 * @type {{ toTerms(text: string): string[], toNames(text: string): string[], findSynonyms(term: string): string[],
 *   findVagueTerms(query: string): Set<string> }}
 */
const TERMS = Reflect.get(globalThis, 'searchTerms');

// The first match counts. Manual setup repeats the guide's tasks for a minority of clusters.
// The catalogues have hundreds of short entries, which a reader looks up by their names.
const PARTS = [
  { url: /^docs\/guide\//, name: 'Guide', weight: 1 },
  { url: /^docs\/recipes\/manual-setup/, name: 'Recipes', weight: 0.75 },
  { url: /^docs\/recipes\//, name: 'Recipes', weight: 1 },
  { url: /^docs\/reference\/(log-events|error-codes|problems|glossary)/, name: 'Reference', weight: 0.6 },
  { url: /^docs\/reference\/(commands|configuration|metrics)/, name: 'Reference', weight: 0.75 },
  { url: /^docs\/reference\//, name: 'Reference', weight: 0.9 },
  { url: /^docs\/migration\//, name: 'Migration', weight: 0.8 },
  { url: /^docs\/internals\//, name: 'Internals', weight: 0.9 },
  { url: /^CHANGELOG/, name: 'Project', weight: 0.4 },
  { url: /^/, name: 'Project', weight: 0.7 },
];
const BM25 = { k: 3, b: 0.5, d: 0.2 };
const HEADING_REPEATS = 4;    // a word of a heading counts as so many words of the text
const TOPIC_REPEATS = 2;    // likewise for the keywords and the headings above
const VAGUE_WEIGHT = 0.4;
const SYNONYM_WEIGHT = 0.65;
const GUESS_WEIGHT = 0.7;    // for a completed or corrected word
const PAIR_WEIGHT = 0.25;    // for two words that follow each other as in the query
const KEYWORDS_WEIGHT = 1.4;    // a section that has keywords is one that readers look for
const LONE_NAME_WEIGHT = 5;    // for a query that is just a key, an option or a method
const TITLE_WEIGHT = 0.3;
const SAME_PAGE_WEIGHT = 0.9;    // for each better hit of the same page, so that the first hits show several pages
const RERANKED_MAX = 100;

class SectionSearch {
  /** @param {Page[]} pages */
  constructor(pages) {
    this.entries = pages.flatMap(page => page.sections.map(section => ({ page, section })));
    // Sections arrive as terms, so that the library only has to split them.
    this.index = new (Reflect.get(globalThis, 'MiniSearch'))({
      fields: ['text', 'pairs', 'names'],
      tokenize: (/** @type {string} */ terms) => terms.split(' '),
      searchOptions: { bm25: BM25, fields: ['text'] },
    });
    this.index.addAll(this.entries.map(({ page, section }, id) => {
      const [heading, ...passages] = [section.heading, ...section.passages].map(text => TERMS.toTerms(text));
      const keywords = section.keywords.map(text => TERMS.toTerms(text));
      const topics = [...new Set(keywords.flat()), ...TERMS.toTerms(`${page.title} ${section.parent}`)];
      const defined = [section.heading, ...section.passages.map(text => text.split(' ')[0])];    // a table row begins with its key
      return {
        id,
        text: [...Array(HEADING_REPEATS).fill(heading), ...Array(TOPIC_REPEATS).fill(topics), ...passages].flat().join(' '),
        pairs: [heading, heading, ...keywords, ...passages].flatMap(toPairs).join(' '),
        names: [...Array(HEADING_REPEATS).fill(defined), ...section.passages].flat().flatMap(TERMS.toNames).join(' '),
      };
    }));
  }

  /**
   * Returns the sections that have any word of the query, best first, and the terms that were looked for.
   * @param {string} query
   * @returns {{ hits: Hit[], terms: Set<string> }}
   */
  search(query) {
    const terms = TERMS.toTerms(query);
    const vague = TERMS.findVagueTerms(query);
    const words = [...new Set(terms)].map(term => this.findWord(term, vague.has(term))).filter(word => word.scores.size > 0);
    /** @type {Map<number, number>} */
    const scores = new Map();
    const add = (/** @type {number} */ id, /** @type {number} */ score) => scores.set(id, (scores.get(id) ?? 0) + score);
    for (const word of words) word.scores.forEach((score, id) => add(id, score));
    for (const pair of toPairs(terms)) {
      const weight = pair.split('+').reduce((product, term) => product * (vague.has(term) ? VAGUE_WEIGHT : 1), PAIR_WEIGHT);
      for (const { id, score } of this.find(pair, { fields: ['pairs'] })) add(id, weight * score);
    }
    for (const name of TERMS.toNames(query)) {
      for (const { id, score } of this.find(name, { fields: ['names'] })) add(id, (query.includes(' ') ? 1 : LONE_NAME_WEIGHT) * score);
    }

    const hits = [...scores].map(([id, score]) => {
      const entry = this.entries[id];
      const part = PARTS.find(each => each.url.test(entry.page.url)) ?? PARTS[0];
      const coverage = measureShare(words, word => word.scores.has(id));
      const weight = part.weight * (entry.section.keywords.length > 0 ? KEYWORDS_WEIGHT : 1) * (0.5 + coverage);
      return { ...entry, part: part.name, passage: entry.section.passages[0] ?? '', score: score * weight };
    }).sort(byScore);
    const best = spreadOverPages(hits.slice(0, RERANKED_MAX).map(hit => rerank(hit, words, query)).sort(byScore));
    return { hits: [...best, ...hits.slice(RERANKED_MAX)], terms: new Set(words.flatMap(word => [...word.terms])) };
  }

  /**
   * A section counts with the word or with its best synonym. A word that the site lacks may be unfinished or misspelt.
   * @param {string} term
   * @param {boolean} isVague
   * @returns {Word}
   */
  findWord(term, isVague) {
    const [exact, synonyms] = [this.find(term), TERMS.findSynonyms(term)];
    const isUnknown = exact.length === 0 && synonyms.length === 0 && /^[a-z]{3,}$/.test(term);
    const guessed = isUnknown ? this.find(term, { prefix: true, fuzzy: term.length > 5 && 1, weights: { prefix: 1, fuzzy: 1 } }) : [];
    /** @type {[Match[], number][]} */
    const alternatives = [[exact, 1], [guessed, GUESS_WEIGHT]];
    for (const matches of synonyms.map(synonym => this.find(synonym))) {
      // A rare synonym must not outrank a common word.
      alternatives.push([matches, SYNONYM_WEIGHT * Math.min(1, this.measureRarity(exact.length) / this.measureRarity(matches.length))]);
    }

    const importance = isVague ? VAGUE_WEIGHT : 1;
    const [terms, scores] = [new Set(), new Map()];
    for (const [matches, weight] of alternatives) {
      for (const match of matches) {
        scores.set(match.id, Math.max(scores.get(match.id) ?? 0, importance * weight * match.score));
        match.terms.forEach(each => terms.add(each));
      }
    }
    return { terms, scores, rarity: importance * this.measureRarity(scores.size) };
  }

  /**
   * @param {string} term
   * @returns {Match[]}
   */
  find(term, options = {}) { return this.index.search(term, options); }

  /** @param {number} sections The number of sections that have a word. */
  measureRarity(sections) { return Math.log(1 + this.entries.length / (1 + sections)); }
}

/**
 * Prefers a section that has the words within one paragraph or table row, and one with a heading or keyword that resembles the query.
 * @param {Hit} hit
 * @param {Word[]} words
 * @param {string} query
 * @returns {Hit}
 */
function rerank(hit, words, query) {
  const headings = [hit.section.heading, ...hit.section.keywords].map(text => TERMS.toTerms(text));
  const passages = hit.section.passages.map(text => ({ text, terms: TERMS.toTerms(text) }));
  const title = TERMS.toTerms(hit.page.title);
  const around = [...headings[0], ...title];
  const shareIn = (/** @type {string[]} */ terms) => measureShare(words, word => terms.some(term => word.terms.has(term)));
  const isAsked = (/** @type {string} */ term) => words.some(word => word.terms.has(term));
  const closeness = Math.max(...[...headings, ...passages.map(({ terms }) => terms)].map(terms => shareIn([...around, ...terms])));
  const likeness = Math.max(...headings.map(terms => shareIn(terms) * terms.filter(isAsked).length / Math.max(terms.length, 1)));
  const defines = (/** @type {string} */ text) => Number(text.split(' ')[0].endsWith(query));
  const [shown] = passages.map(({ text, terms }) => ({ text, score: shareIn(terms) + defines(text) })).sort(byScore);
  const weight = (0.5 + closeness) * (1 + likeness) * (1 + TITLE_WEIGHT * shareIn(title));
  return { ...hit, passage: shown?.text ?? '', score: hit.score * weight };
}

/** @param {Hit[]} hits Best first. */
function spreadOverPages(hits) {
  return hits.map((hit, index) => {
    const better = hits.slice(0, index).filter(other => other.page === hit.page).length;
    return { ...hit, score: hit.score * SAME_PAGE_WEIGHT ** better };
  }).sort(byScore);
}

/**
 * Returns how much of the query is present, from 0 to 1. Rare words count more.
 * @param {Word[]} words
 * @param {(word: Word) => boolean} isPresent
 */
function measureShare(words, isPresent) {
  const sum = (/** @type {Word[]} */ some) => some.reduce((total, word) => total + Math.sqrt(word.rarity), 0);
  return sum(words.filter(isPresent)) / (sum(words) || 1);
}

/** @param {string[]} terms */
function toPairs(terms) { return terms.slice(1).map((term, index) => `${terms[index]}+${term}`); }

/**
 * @param {{ score: number }} first
 * @param {{ score: number }} second
 */
function byScore(first, second) { return second.score - first.score; }

Object.assign(globalThis, { SectionSearch });
