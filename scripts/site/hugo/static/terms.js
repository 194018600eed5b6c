// Turns text into the terms that the search compares: stems without stop words, in the spelling of vocabulary.js.

/** @type {{ stopWords: string, vagueWords: string, spellings: string, unstemmed: string, synonyms: string }} */
const VOCABULARY = Reflect.get(globalThis, 'searchVocabulary');
const STOP_WORDS = new Set(VOCABULARY.stopWords.split(/\s+/));
const SPELLINGS = new Map(VOCABULARY.spellings.split('\n').flatMap(line => {
  const [word, ...others] = line.trim().split(', ');
  return others.map(other => [other, word]);
}));
const OTHER_SPELLING = new RegExp(
  `(?<![a-z0-9.])(?:${[...SPELLINGS.keys()].sort((a, b) => b.length - a.length).join('|').replaceAll(' ', '[ -]')})(?![a-z0-9]|\\.\\d)`, 'g');

/** Also a cache. @type {Map<string, string>} */
const stems = new Map(VOCABULARY.unstemmed.split(' ').flatMap(word => [[word, word], [`${word}s`, word]]));

const vagueTerms = new Set(toTerms(VOCABULARY.vagueWords));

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

/** @param {string} term */
function isVague(term) { return vagueTerms.has(term); }

Object.assign(globalThis, { searchTerms: { toTerms, toNames, findSynonyms, isVague } });
