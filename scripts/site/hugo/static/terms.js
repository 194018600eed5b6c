// Turns text into the terms that the search compares: stems without stop words, in the spelling of vocabulary.js.

/** @type {{ stopWords: string, vagueWords: string, spellings: string, unstemmed: string, synonyms: string }} */
const VOCABULARY = Reflect.get(globalThis, 'searchVocabulary');
const STOP_WORDS = new Set(VOCABULARY.stopWords.split(/\s+/));
const SPELLINGS = new Map(VOCABULARY.spellings.split('\n').flatMap(line => {
  const [word, ...others] = line.trim().split(', ');
  return others.map(other => [other, word]);
}));
const LONGEST_FIRST = [...SPELLINGS.keys()].sort((first, second) => second.length - first.length);
const OTHER_SPELLING = new RegExp(`(?<![a-z0-9.])(?:${LONGEST_FIRST.join('|').replaceAll(' ', '[ -]')})(?![a-z0-9]|\\.\\d)`, 'g');

/** Also a cache. @type {Map<string, string>} */
const stems = new Map(VOCABULARY.unstemmed.split(' ').flatMap(word => [[word, word], [`${word}s`, word]]));

/** @type {Map<string, string[]>} */
const synonyms = new Map();
for (const line of VOCABULARY.synonyms.split('\n')) {
  const [words, found = words] = line.split('>').map(side => toTerms(side));
  for (const word of words) synonyms.set(word, [...new Set([...synonyms.get(word) ?? [], ...found])].filter(each => each !== word));
}

/**
 * Returns the stems of the words, in their order. A name such as "link_down" or "AcquireAsync" counts as several words.
 * @param {string} text
 */
function toTerms(text) {
  const plain = text.replace(/([a-z]{2})([A-Z][a-z])/g, '$1 $2').toLowerCase().replaceAll('’', "'")
    .replace(OTHER_SPELLING, other => SPELLINGS.get(other.replaceAll('-', ' ')) ?? other).replace(/'[a-z]+/g, '');
  return (plain.match(/[a-z0-9]+/g) ?? []).filter(word => !STOP_WORDS.has(word)).map(stem);
}

/**
 * Returns the names that consist of several words, such as keys, options and methods, as they are written.
 * @param {string} text
 * @returns {string[]}
 */
function toNames(text) {
  return (text.match(/\b\w+(?:[-_.]\w+)+|\b[A-Za-z]*[a-z]{2}[A-Z][a-z]\w*|\w+_\w+|--\w[\w-]*/g) ?? []).map(name => name.toLowerCase());
}

/** @param {string} word */
function stem(word) {
  const result = stems.get(word) ?? String(Reflect.get(globalThis, 'stemmer')(word));
  stems.set(word, result);
  return result;
}

/** @param {string} term */
function findSynonyms(term) { return synonyms.get(term) ?? []; }

/**
 * Returns the terms that say little about the subject of a query: the listed ones, and its adverbs.
 * @param {string} query
 */
function findVagueTerms(query) {
  const adverbs = query.match(/\b[a-z]{3,}[^p\s]ly\b/gi) ?? [];
  return new Set(toTerms([VOCABULARY.vagueWords, ...adverbs].join(' ')));
}

Object.assign(globalThis, { searchTerms: { toTerms, toNames, findSynonyms, findVagueTerms } });
