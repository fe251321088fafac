/** What tests and scripts do with the console in a browser. Playwright drives the Chromium that is installed. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { chromium } from 'playwright-core'
import { eventually } from '../../cluster/eventually.js'
import type { Browser, CDPSession, Page } from 'playwright-core'

const AXE = fileURLToPath(new URL('../../../../node_modules/axe-core/axe.min.js', import.meta.url))
const NAMES = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']
/** Number of characters of the page's text that an error contains. */
const SHOWN = 1_500

/** Returns the path of an installed Chromium or Chrome; undefined if there is none. */
export function findChromium (): string | undefined {
  return (process.env.PATH ?? '').split(delimiter).flatMap(folder => NAMES.map(name => join(folder, name))).find(
    existsSync
  )
}

/**
 * The end of Chromium's warning if a page cancels a connection that it is still opening. That is no fault: a client
 * cancels its remaining calls once a majority has answered.
 */
const CANCELED_DIAL = 'WebSocket is closed before the connection is established.'

/** A browser with one window. */
export class ConsoleWindow {
  /** What pages have written to their console, and their uncaught errors. */
  readonly messages: string[] = []

  private constructor (readonly browser: Browser, readonly page: Page, readonly devTools: CDPSession) {
    page.on('console', message => {
      if (!message.text().endsWith(CANCELED_DIAL)) {
        this.messages.push(message.text())
      }
    })
    page.on('pageerror', err => this.messages.push(err.message))
  }

  /** Starts a browser that can reach only this machine, also under the name `console.example`. */
  static async start (executablePath: string): Promise<ConsoleWindow> {
    const browser = await chromium.launch({
      executablePath,
      chromiumSandbox: process.getuid?.() !== 0, // it refuses to run as root with a sandbox
      args: [
        '--no-proxy-server',
        '--host-resolver-rules=MAP console.example 127.0.0.1 , MAP * ~NOTFOUND , EXCLUDE 127.0.0.1'
      ]
    })

    return await ConsoleWindow.of(browser, await (await browser.newContext()).newPage())
  }

  static async of (browser: Browser, page: Page): Promise<ConsoleWindow> {
    return new ConsoleWindow(browser, page, await page.context().newCDPSession(page))
  }

  /** Closes this tab, and returns an empty one with the same cookies and storage, but without this one's messages. */
  async replace (): Promise<ConsoleWindow> {
    const page = await this.page.context().newPage()
    await this.page.close()

    return await ConsoleWindow.of(this.browser, page)
  }

  async open (url: string): Promise<void> {
    await this.page.goto(url, { waitUntil: 'commit' })
  }

  /** Runs code in the page, and returns its result, awaited. */
  async run<T> (code: string): Promise<T> {
    return await this.page.evaluate<T>(code)
  }

  /** Returns the page's text once it contains this one. */
  async textWith (wanted: string | RegExp): Promise<string> {
    let text = ''
    try {
      return await eventually(`the page shows ${String(wanted)}`, async () => {
        text = await this.page.innerText('body')
        return (typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text)) && text
      })
    } catch (err) {
      throw new Error(`${(err as Error).message}. It shows:\n${text.slice(0, SHOWN)}`, { cause: err })
    }
  }

  /** Returns the rules of accessibility that the page violates, each with the elements that do. */
  async violations (): Promise<ReadonlyArray<readonly string[]>> {
    if (!await this.run<boolean>("'axe' in globalThis")) {
      await this.run(`${await readFile(AXE, 'utf8')};0`)
    }
    return await this.run(
      "axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)]))"
    )
  }

  /** Shows the page at this size, in this color scheme. */
  async show (width: number, height: number, colorScheme: 'dark' | 'light'): Promise<void> {
    await this.page.setViewportSize({ width, height })
    await this.page.emulateMedia({ colorScheme })
  }

  async stop (): Promise<void> {
    await this.browser.close()
  }
}
