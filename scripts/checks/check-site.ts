// Opens the built documentation site in Chromium, on a wide screen and on a phone. It searches, and checks that no
// page is wider than the phone. Run `npm run site` first.
//
//   npm run check -- site [--screenshots FOLDER] [QUERY ...]
//
// With queries, it only prints what the search finds for them.
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { chromium } from 'playwright-core'
import { findChromium } from '../../test/features/console/console-window.js'
import type { AddressInfo } from 'node:net'
import type { Page } from 'playwright-core'

const built = fileURLToPath(new URL('../../../build/site', import.meta.url))
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml'
}
const SCREENS = { wide: { width: 1280, height: 800 }, phone: { width: 375, height: 740 } }
const RESULTS_SHOWN = 5
/** a page that each search has to find among its first results */
const EXPECTED = {
  'erase a key': '/docs/reference/erasure.html',
  'full disk': '/docs/operations/troubleshooting.html',
  'Idempotency-Key': '/docs/reference/http.html'
}

const { values: { screenshots }, positionals: queries } = parseArgs({
  options: { screenshots: { type: 'string' } },
  allowPositionals: true
})
const server = createServer((request, response) => {
  const path = new URL(request.url!, 'http://site').pathname.replace(/\/$/, '/index.html')
  readFile(join(built, path)).then(
    data => response.writeHead(200, { 'content-type': TYPES[extname(path)] ?? 'application/octet-stream' }).end(data),
    () => response.writeHead(404).end()
  )
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const baseURL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
const browser = await chromium.launch({ executablePath: findChromium() })
const faults: string[] = []

async function open (screen: keyof typeof SCREENS): Promise<Page> {
  const page = await browser.newPage({ baseURL, viewport: SCREENS[screen] })
  page.on('pageerror', err => faults.push(`${page.url()} has failed: ${err.message}`))

  return page
}

async function capture (page: Page, name: string): Promise<void> {
  if (screenshots != null) {
    await page.screenshot({ path: join(screenshots, `${name}.png`) })
  }
}

/** Returns the links of the first results. */
async function search (page: Page, query: string): Promise<string[]> {
  await page.goto('/', { waitUntil: 'networkidle' })
  await page.getByRole('button', { name: 'Search' }).click()
  await page.locator('#localsearch-input').fill(query)
  await page.locator('.results mark, .no-results').first().waitFor()
  const links = await page.locator('a.result').all()

  return await Promise.all(links.slice(0, RESULTS_SHOWN).map(async link => await link.getAttribute('href') ?? ''))
}

async function checkScreen (screen: keyof typeof SCREENS): Promise<void> {
  const page = await open(screen)
  await page.goto('/', { waitUntil: 'networkidle' })
  await capture(page, `${screen}-first`)
  await page.goto('/docs/learn/tutorial.html', { waitUntil: 'networkidle' })
  await capture(page, `${screen}-learning`)
  for (const [query, expected] of Object.entries(EXPECTED)) {
    const links = await search(page, query)
    if (!links.some(link => link.startsWith(expected))) {
      faults.push(`the search for "${query}" has found ${links.join(', ')}, and not ${expected}`)
    }
  }
  await capture(page, `${screen}-search`)
}

async function checkWidths (): Promise<number> {
  const page = await open('phone')
  const names = readdirSync(built, { recursive: true, encoding: 'utf8' })
    .filter(name => /^docs\/(?:learn|reference|operations)\/.*\.html$/.test(name))
  for (const name of names) {
    await page.goto(`/${name}`)
    const width = await page.evaluate<number>('document.documentElement.scrollWidth')
    if (width > SCREENS.phone.width) {
      faults.push(`${name} is ${width} pixels wide on a phone`)
    }
  }

  return names.length
}

try {
  if (queries.length > 0) {
    const page = await open('wide')
    for (const query of queries) {
      console.log([query, ...await search(page, query)].join('\n  '))
    }
  } else {
    await checkScreen('wide')
    await checkScreen('phone')
    console.log(`${await checkWidths()} pages were opened on a phone, and the search was tried on two screens`)
  }
} finally {
  await browser.close()
  server.close()
}
console.log(faults.length === 0 ? 'ok' : faults.join('\n'))
process.exitCode = faults.length === 0 ? 0 : 1
