/**
 * Keeps other users of this machine away from the user's console. A browser gets a cookie in exchange for a sign-in
 * code. Each code can be used once, and expires after a minute. The code is in a file that only the user can read, or
 * the user types it.
 */
import { createHash, randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { writeInstead } from '../../base/files/fresh-file.js'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.js'

export const CODE_MS = 60_000
const CODE_LENGTH = 12
/** 32 characters that can't be mistaken for each other */
const CODE_CHARACTERS = 'ABCDEFGHJKLMNPQRSTUVWXYZ23456789'
const SECRET_BYTES = 16
const FORM_BYTES_MAX = 256
const COOKIE = 'catenary-console'
const FILE = 'open.html'

export class Login {
  /**
   * The path of the page, to which the cookie is restricted. The path itself gives no access. It is random because
   * browsers send a cookie to all ports of a host: another user's server would receive the cookie if it could make the
   * browser request this path there.
   */
  readonly path = `/${randomBytes(SECRET_BYTES).toString('base64url')}/`
  readonly #secret = randomBytes(SECRET_BYTES).toString('base64url')
  readonly #clock: Clock
  readonly #onCode: (code: string) => void
  /** when each unused code expires */
  readonly #codes = new Map<string, number>()
  /** the last sign-in code that was printed for the user */
  #told = ''
  #file: { readonly folder: string, readonly origin: string, readonly stopTimer: () => void } | undefined
  #writing: Promise<void> = Promise.resolve()

  /** @param onCode - shows the user a sign-in code to type into the browser */
  constructor (clock: Clock, onCode: (code: string) => void) {
    this.#clock = clock
    this.#onCode = onCode
  }

  /**
   * Creates a file that signs in the browser that opens it, and keeps a valid sign-in code in that file. Returns the
   * file's URL.
   */
  async start (origin: string): Promise<string> {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-console-'))
    const stopTimer = this.#clock.every(CODE_MS / 2, () => {
      void this.#renew()
    })
    this.#file = { folder, origin, stopTimer }
    await this.#renew()

    return pathToFileURL(join(folder, FILE)).href
  }

  async stop (): Promise<void> {
    const file = this.#file
    this.#file = undefined
    if (file != null) {
      file.stopTimer()
      await this.#writing
      await rm(file.folder, { recursive: true, force: true })
    }
  }

  /** Returns true if the request has the cookie of a signed-in browser. */
  admits ({ headers: { cookie = '' } }: IncomingMessage): boolean {
    return cookie.split(/; */).some(each => digestOf(each) === digestOf(`${COOKIE}=${this.#secret}`))
  }

  /**
   * Answers a request from a browser that isn't signed in. If the request has a valid sign-in code, the response sets
   * the cookie. Otherwise, the response is a page that asks for such a code.
   */
  async answer (request: IncomingMessage, response: ServerResponse): Promise<void> {
    const isPost = request.method === 'POST'
    const code = isPost ? await codeIn(request) : ''
    response.setHeader('content-type', 'text/html; charset=utf-8')
    response.setHeader(
      'content-security-policy',
      "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'"
    )
    if (this.#isValid(code)) {
      this.#codes.delete(code)
      await this.#renew()
      response.setHeader('set-cookie', `${COOKIE}=${this.#secret}; Path=${this.path}; HttpOnly; SameSite=Strict`)
      // The response is a page that navigates to the console, and not an HTTP redirect. A redirect would be part of the
      // navigation that the local sign-in file has started, and browsers omit the cookie from such requests.
      response.end(pageWith(`<meta http-equiv="refresh" content="0; url=${this.path}">`))
      return
    }
    if (!this.#isValid(this.#told)) {
      this.#told = this.#issue()
      this.#onCode(this.#told.replaceAll(/\w{4}\B/g, '$&-'))
    }
    response.writeHead(401).end(pageWith(`<main>
<h1>Catenary console</h1>
${isPost ? '<p role="alert">This code is wrong, was already used, or is older than a minute.</p>' : ''}
<form method="post" action="/">
<p>Type the code that the command has just printed in its terminal.</p>
<label>Code <input name="code" placeholder="XXXX-XXXX-XXXX" autocomplete="off" autofocus required></label> <button>Open</button>
</form>
</main>`))
  }

  #isValid (code: string): boolean {
    return this.#clock.nowMs() < (this.#codes.get(code) ?? -Infinity)
  }

  #issue (): string {
    this.#codes.forEach((_, code) => this.#isValid(code) || this.#codes.delete(code))
    const code = [...randomBytes(CODE_LENGTH)].map(byte => CODE_CHARACTERS[byte % CODE_CHARACTERS.length]).join('')
    this.#codes.set(code, this.#clock.nowMs() + CODE_MS)

    return code
  }

  /** Writes a new code to the file. */
  async #renew (): Promise<void> {
    this.#writing = this.#writing.then(async () => {
      if (this.#file != null) {
        const form = `<form method="post" action="${this.#file.origin}/">
<input type="hidden" name="code" value="${this.#issue()}"><button>Open the console</button>
</form>
<script>document.forms[0].submit()</script>`
        await writeInstead(join(this.#file.folder, FILE), pageWith(form), 0o600)
      }
    }).catch(() => {/* the temporary folder was cleaned: the user can still type a code */})
    await this.#writing
  }
}

/** Hashes a secret before a comparison, so that the time of the comparison reveals nothing about the secret. */
function digestOf (text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

async function codeIn (request: IncomingMessage): Promise<string> {
  let form = ''
  for await (const part of request) {
    form = `${form}${String(part)}`.slice(0, FORM_BYTES_MAX)
  }

  return new URLSearchParams(form).get('code')?.toUpperCase().replaceAll(/\W/g, '') ?? ''
}

function pageWith (content: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Catenary console</title>
<style>
body { font: 1rem/1.5 system-ui, sans-serif; max-width: 34rem; margin: 15vh auto; padding: 0 1rem }
input, button { font: inherit; padding: 0.35rem 0.7rem }
input { width: 11rem }
</style>
${content}
`
}
