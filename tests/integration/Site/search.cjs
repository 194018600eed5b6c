// Runs the search of a built site without a browser. Prints, as JSON, the addresses of the first three hits for each query.
// Usage: node search.cjs HTML_FOLDER QUERY...
const { resolve } = require('node:path');

const [site, ...queries] = process.argv.slice(2);
globalThis.window = globalThis;
require(resolve(site, 'search-index.js'));
require(resolve(site, 'ranking.js'));

const search = query => window.rankSections(window.searchIndex, query).hits.map(hit => `${hit.page.url}#${hit.section.anchor}`);
console.log(JSON.stringify(Object.fromEntries(queries.map(query => [query, search(query).slice(0, 3)])), null, 1));
