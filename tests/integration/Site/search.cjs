// Runs the search of a built site without a browser. Prints, as JSON, the addresses of the first three hits for each query.
// Usage: node search.cjs HTML_FOLDER manual|internals QUERY...
const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const { runInThisContext } = require('node:vm');

const [site, part, ...queries] = process.argv.slice(2);
globalThis.window = globalThis;
// The last script of the page only displays the results.
const scripts = [...readFileSync(join(site, 'search.html'), 'utf8').matchAll(/<script src="(.*?)"/g)].map(match => match[1]).slice(0, -1);
for (const script of scripts) runInThisContext(readFileSync(join(site, script), 'utf8'), { filename: script });

const index = new window.SectionSearch(window.searchIndex.filter(page => page.isInternal === (part === 'internals')));
const search = query => index.search(query).hits.slice(0, 3).map(hit => `${hit.page.url}#${hit.section.anchor}`);
console.log(JSON.stringify(Object.fromEntries(queries.map(query => [query, search(query)])), null, 1));
