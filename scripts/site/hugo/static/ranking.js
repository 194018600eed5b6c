// Finds the sections of the manual that match a query, and ranks them. search.js shows them.
// This is a classic script, because a browser loads no modules from file://.

/** @typedef {{ anchor: string, heading: string, text: string }} Section */
/** @typedef {{ url: string, title: string, sections: Section[] }} Page */
/** @typedef {{ page: Page, section: Section, part: string, score: number }} Hit */

const PARTS = [
  { folder: 'docs/guide/', name: 'Guide', weight: 1 },
  { folder: 'docs/recipes/', name: 'Recipes', weight: 0.95 },
  { folder: 'docs/reference/', name: 'Reference', weight: 0.75 },
  { folder: 'docs/migration/', name: 'Migration', weight: 0.7 },
  { folder: 'docs/internals/', name: 'Internals', weight: 0.4 },
];
const OTHER_PART = { name: 'Project', weight: 0.4 };
const STOP_WORDS = new Set(
  'a an and are at be by can do does for from how i if in is it must my of on or should that the to what when which with your'.split(' '));
const SYNONYMS = [
  'node member host machine server', 'remove delete destroy evict', 'failed dead crashed broken', 'link ring', 'partition split netsplit',
  'send broadcast multicast publish', 'fence stonith', 'witness qdevice arbiter', 'standby drain evacuate', 'upgrade update', 'lock mutex',
].map(line => line.split(' '));
const SYNONYM_WEIGHT = 0.6;
const ENDING = '(?:ing|ion|ed|es|e|s)';
const TYPICAL_SECTION_LENGTH = 800;   // characters

/**
 * Returns the matching sections, best first. A section must have all words, but may lack one of three or more.
 * If no section does, those with any of the words are returned. A synonym counts as the word, with less weight.
 * @param {Page[]} pages
 * @param {string} query
 * @returns {{ hits: Hit[], words: RegExp[], isPartial: boolean }}
 */
function rankSections(pages, query) {
  const words = splitWords(query).map(toPattern);
  if (words.length === 0) return { hits: [], words, isPartial: false };
  const synonyms = words.map(withSynonyms);
  const candidates = pages.flatMap(page => page.sections.map(section => {
    const scores = words.map((word, index) =>
      Math.max(scoreWord(page, section, word), SYNONYM_WEIGHT * scoreWord(page, section, synonyms[index])));
    return { page, section, scores, missing: scores.filter(score => score === 0).length };
  }));
  const fewestMissing = Math.min(...candidates.map(each => each.missing));
  const tolerated = words.length >= 3 ? 1 : 0;
  const missingMax = fewestMissing > tolerated ? words.length - 1 : tolerated;
  const rarities = words.map((_, index) => Math.log1p(candidates.length / (1 + candidates.filter(each => each.scores[index]).length)));
  const phrase = new RegExp(words.map(word => word.source).join('\\S* (?:\\S+ ){0,2}'), 'i');

  const hits = candidates.flatMap(({ page, section, scores, missing }) => {
    if (missing > missingMax) return [];
    const part = PARTS.find(each => page.url.startsWith(each.folder)) ?? OTHER_PART;
    const relevance = scores.reduce((sum, score, index) => sum + score * rarities[index], 0);
    const closeness = phrase.test(section.heading) || phrase.test(section.text) ? 1.3 : 1;
    const prominence = section === page.sections[0] && words.every(word => page.title.match(word)) ? 1.25 : 1;
    const score = relevance * closeness * prominence * (1 + headingShare(section, synonyms) / 2) * part.weight / (1 + missing);
    return [{ page, section, part: part.name, score }];
  });
  return { hits: hits.sort((first, second) => second.score - first.score), words: synonyms, isPartial: fewestMissing > 0 };
}

/**
 * Returns a pattern for the word and its synonyms.
 * @param {RegExp} word
 */
function withSynonyms(word) {
  const synonyms = SYNONYMS.find(group => group.some(each => each.match(word))) ?? [];
  return new RegExp([word, ...synonyms.map(toPattern)].map(each => each.source).join('|'), 'gi');
}

/**
 * Returns the words without punctuation. Stop words are left out, unless there are no others.
 * @param {string} text
 */
function splitWords(text) {
  const words = text.toLowerCase().split(/\s+/).map(word => word.replace(/^["(]+|(['’]s)?[?!.,:;")]*$/g, '')).filter(Boolean);
  const significant = words.filter(word => !STOP_WORDS.has(word));
  return significant.length > 0 ? significant : words;
}

/**
 * Returns a pattern for the words that differ from this one only in their ending: "fencing" also finds "fenced".
 * A word of five letters or more also finds those that begin with it. Shorter ones would find too much: "add" is not "address".
 * @param {string} word
 */
function toPattern(word) {
  const start = /^[a-z0-9]/.test(word) ? '(?<![a-z0-9])' : '';
  const literal = word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  const stem = word.match(`^([a-z]{3,}?)${ENDING}$`)?.[1] ?? literal;
  const longer = word.length >= 5 ? `${literal}[a-z]*|` : '';
  return new RegExp(`${start}(?:${longer}${stem}${ENDING}?(?![a-z]))`, 'gi');
}

/**
 * A word counts most in the heading. In the text, each repetition counts less, and so does a word in a long section, as in BM25.
 * @param {Page} page
 * @param {Section} section
 * @param {RegExp} word
 */
function scoreWord(page, section, word) {
  const count = section.text.match(word)?.length ?? 0;
  const inText = count / (count + 0.6 + 0.6 * section.text.length / TYPICAL_SECTION_LENGTH);
  return (section.heading.match(word) ? 1.5 : 0) + (page.title.match(word) ? 0.4 : 0) + inText;
}

/**
 * Returns how much of the heading consists of the query's words, from 0 to 1.
 * @param {Section} section
 * @param {RegExp[]} words
 */
function headingShare(section, words) {
  const heading = splitWords(section.heading);
  return heading.filter(each => words.some(word => each.match(word))).length / Math.max(heading.length, 1);
}

Object.assign(globalThis, { rankSections });
