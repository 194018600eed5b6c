// Visits the sample shop in Chromium, as one user.
// Usage: node shop.cjs URL REPOSITORY. Lines in: the commands below. Lines out: "done" or "wrong TEXT" for each command.
const { chromium } = require('playwright-core');
const readline = require('node:readline');

const say = text => process.stdout.write(`${text.replaceAll('\n', ' ')}\n`);

async function main([url, repository]) {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args: ['--disable-gpu', '--no-proxy-server'],
  });
  const page = await browser.newPage({ viewport: { width: 720, height: 760 } });
  const wrong = [];
  page.setDefaultTimeout(60000);
  page.on('pageerror', error => wrong.push(`${error}`));
  page.on('request', request => { if (!request.url().startsWith(url)) wrong.push(`a request to ${request.url()}`); });
  let remembered;
  const commands = {
    click: name => page.getByRole('button', { name, exact: true }).click(),
    // LABEL=TEXT fills a field and submits its form.
    enter: async argument => {
      const [label, text] = argument.split('=');
      await page.getByLabel(label).fill(text);
      await page.keyboard.press('Enter');
    },
    // SELECTOR TEXT waits until a visible element contains the text.
    see: argument => {
      const [, selector, hasText] = argument.match(/^(\S+) (.*)$/);
      return page.locator(selector, { hasText }).waitFor();
    },
    remember: async selector => { remembered = await page.innerText(selector); },
    same: selector => page.locator(selector, { hasText: remembered }).waitFor(),
    changed: selector => page.locator(selector, { hasText: /./, hasNotText: remembered }).waitFor(),
    reload: () => page.reload(),
    screenshot: name => page.screenshot({ path: `${repository}/.build/page/${name}.png` }),
  };
  await page.goto(url);
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [, command, argument] = line.match(/^(\w+) ?(.*)$/);
    await commands[command](argument).catch(async error => wrong.push(`${error}; the page says: ${await page.innerText('body')}`));
    say(wrong.length ? `wrong ${wrong.splice(0).join('; ')}` : 'done');
  }
  await browser.close();
}

// Standard input would keep the program alive.
main(process.argv.slice(2)).then(() => process.exit(0), error => { say(`wrong ${error}`); process.exit(1); });
