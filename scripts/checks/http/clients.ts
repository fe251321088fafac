/**
 * Lets curl, the protocol's clients for JavaScript and Python, and Chromium write and read one stream through nginx.
 * Meanwhile the stream's master is killed, and then the node to which nginx sends all requests. Each reader must get
 * each writer's records once, and in their order. nginx has the configuration of `docs/reference/http.md`.
 */
import { deepStrictEqual, ok } from 'node:assert'
import { execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { chromium } from 'playwright-core'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { findChromium } from '../../../test/features/console/console-window.js'
import { npmPackage, pythonPackage, SCRIPTS } from '../kafka-logins/programs.js'
import type { Page } from 'playwright-core'
import type { Stream } from '../../../src/api/surface.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'

const execute = promisify(execFile)
const WRITERS = ['curl', 'javascript', 'python', 'chromium']
const RECORDS_EACH = 300
const RECORDS = WRITERS.length * RECORDS_EACH
const PAUSE_MS = 50
const TIMEOUT_MS = 180_000

interface Numbered {
  readonly writer: string
  readonly number: number
}

/** What this check uses of `@durable-streams/client`. */
interface ProtocolClient {
  readonly DurableStream: new(options: object) => { append(body: string): Promise<void> }
  stream(options: object): Promise<{
    readonly closed: Promise<void>,
    subscribeJson(
      onBatch: (batch: { readonly items: readonly Numbered[], readonly offset: string }) => void
    ): () => void
  }>
}

export async function checkClients (folder: string): Promise<void> {
  const library = join(npmPackage('@durable-streams/client', '0.2.7'), 'dist/index.js')
  const javascript = await import(pathToFileURL(library).href) as ProtocolClient
  const env = { ...process.env, PYTHONPATH: pythonPackage('durable-streams', '0.1.0') }
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const settings = (): string[] => ['--http-api-proxy', '127.0.0.1']
  const testnet = await startTestnet({ nodes: 3, data: join(folder, 'cluster'), httpApi: true, settings })
  try {
    await using client = await connect({ peers: testnet.peers })
    const stream = await client.createStream('orders', { content: 'records' })
    const master = await masterOf(testnet, stream)
    const entry = (master + 1) % testnet.nodes.length
    await using proxy = await startNginx(folder, testnet, entry)
    await using browser = await chromium.launch({ executablePath: findChromium()!, args: ['--no-proxy-server'] })
    const page = await browser.newPage()
    await page.goto(`${proxy.url}/page`)
    const url = `${proxy.url}/v1/stream/orders`
    const python = async (...args: string[]): Promise<string> =>
      (await execute('python3', [join(SCRIPTS, 'http/python_client.py'), ...args], { env, signal })).stdout

    const [byCurl, byJavaScript, lines, byChromium] = await Promise.all([
      readWithCurl(url, signal),
      readWithJavaScript(javascript, url, signal),
      python('read', url, `${RECORDS}`),
      readInPage(page, url),
      writeWithCurl(url, signal),
      writeWithJavaScript(javascript, url, signal),
      python('write', url, `${RECORDS_EACH}`),
      writeInPage(page, url),
      killInTurn(testnet, stream, { master, entry })
    ])
    const byPython = lines.trim().split('\n').map(line => JSON.parse(line) as Numbered)
    const stored = (await stream.poll({ fresh: true, limit: 2 * RECORDS })).map(block => block.json<Numbered>()!)
    for (const writer of WRITERS) {
      const numbers = stored.filter(record => record.writer === writer).map(({ number }) => number)
      deepStrictEqual(numbers, Array.from({ length: RECORDS_EACH }, (_, number) => number), `the records of ${writer}`)
    }
    console.log(`the stream has the ${RECORDS_EACH} records of each of ${WRITERS.join(', ')} once, in order`)
    for (const [reader, read] of Object.entries({ byCurl, byJavaScript, byPython, byChromium })) {
      deepStrictEqual(read, stored, `the records that were read ${reader}`)
    }
    console.log(`each of the four readers has got exactly these ${stored.length} records`)
  } finally {
    await testnet.stop()
  }
}

async function masterOf ({ nodes }: Testnet, stream: Stream): Promise<number> {
  const master = await eventually('the stream has a master', async () => (await stream.info()).master)

  return nodes.findIndex(({ peerId }) => peerId === master.peerId)
}

async function killInTurn (testnet: Testnet, stream: Stream, victims: Record<string, number>): Promise<void> {
  let end = 0
  for (const [role, index] of Object.entries(victims)) {
    const least = end + RECORDS / 6
    await eventually('further records are written', async () => (await stream.tail()).end >= least, TIMEOUT_MS)
    await testnet.nodes[index]!.kill('SIGKILL')
    end = (await stream.tail()).end
    console.log(`killed the ${role} node after ${end} records`)
    ok(end < RECORDS, 'the writers have finished too early')
    await testnet.nodes[index]!.restart()
  }
}

/** Starts nginx, which only uses the other nodes while the entry node is down. */
async function startNginx (
  folder: string,
  { httpServers }: Testnet,
  entry: number
): Promise<AsyncDisposable & { readonly url: string }> {
  const [port] = await freePorts(1)
  const page = await readFile(join(SCRIPTS, '../../docs/reference/http.md'), 'utf8')
  const documented = /```nginx\n(.*?)```/s.exec(page)![1]!
    .replaceAll(/10\.0\.0\.(\d):4437/g, (_, number: string) => {
      const index = Number(number) - 1
      return `${new URL(httpServers[index]!).host}${index === entry ? '' : ' backup'}`
    })
    .replace('listen 8080;', `listen 127.0.0.1:${port}; location = /page { default_type text/html; return 200 ""; }`)
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(kind => `${kind}_temp_path ${kind};`)
  await writeFile(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {} http { access_log off; ${paths.join(' ')} ${documented} }`
  )
  const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'nginx.log'], { stdio: 'inherit' })
  const exited = once(nginx, 'exit')
  const url = `http://127.0.0.1:${port}`
  await eventually('nginx serves', async () => await fetch(`${url}/page`).catch(() => undefined))

  return {
    url,
    async [Symbol.asyncDispose] () {
      nginx.kill()
      await exited
    }
  }
}

const CURL = ['--silent', '--fail', '--noproxy', '*', '--retry', '60', '--retry-delay', '1', '--retry-all-errors']

async function writeWithCurl (url: string, signal: AbortSignal): Promise<void> {
  for (let number = 0; number < RECORDS_EACH; number++) {
    const body = JSON.stringify({ writer: 'curl', number })
    await execute('curl', [...CURL, url, '-H', `Idempotency-Key: curl-${number}`, '--json', body], { signal })
    await delay(PAUSE_MS)
  }
}

async function readWithCurl (url: string, signal: AbortSignal): Promise<Numbered[]> {
  const records: Numbered[] = []
  for (let offset = '-1'; records.length < RECORDS;) {
    const args = [
      ...CURL,
      `${url}?live=long-poll&offset=${offset}`,
      '--write-out',
      '%{stderr}%header{stream-next-offset}'
    ]
    const { stdout, stderr } = await execute('curl', args, { signal })
    records.push(...JSON.parse(stdout || '[]') as Numbered[])
    offset = stderr
    await delay(PAUSE_MS)
  }

  return records
}

/** The client repeats a failed request itself, with the same key. */
async function writeWithJavaScript (
  { DurableStream }: ProtocolClient,
  url: string,
  signal: AbortSignal
): Promise<void> {
  const headers = { 'Idempotency-Key': () => randomUUID() }
  const stream = new DurableStream({ url, contentType: 'application/json', headers, signal, warnOnHttp: false })
  for (let number = 0; number < RECORDS_EACH; number++) {
    await stream.append(JSON.stringify({ writer: 'javascript', number }))
    await delay(PAUSE_MS)
  }
}

async function readWithJavaScript (client: ProtocolClient, url: string, signal: AbortSignal): Promise<Numbered[]> {
  const records: Numbered[] = []
  let offset = '-1'
  while (records.length < RECORDS) {
    const response = await client.stream({ url, offset, live: true, signal, warnOnHttp: false })
    const complete = Promise.withResolvers<void>()
    const stop = response.subscribeJson(batch => {
      records.push(...batch.items)
      offset = batch.offset
      if (records.length >= RECORDS) {
        complete.resolve()
      }
    })
    await Promise.race([complete.promise, response.closed.catch(() => signal.throwIfAborted())])
    stop()
  }

  return records
}

async function writeInPage (page: Page, url: string): Promise<void> {
  await page.evaluate(`(async () => {
    for (let number = 0; number < ${RECORDS_EACH};) {
      const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': 'chromium-' + number }
      const body = JSON.stringify({ writer: 'chromium', number })
      const response = await fetch('${url}', { method: 'POST', headers, body }).catch(() => undefined)
      number += response?.ok ? 1 : 0
      await new Promise(resolve => setTimeout(resolve, ${PAUSE_MS}))
    }
  })()`)
}

/** The page relies on the browser to connect again. */
async function readInPage (page: Page, url: string): Promise<Numbered[]> {
  return await page.evaluate<Numbered[]>(`new Promise((resolve, reject) => {
    const records = []
    const events = new EventSource('${url}?offset=-1&live=sse')
    events.addEventListener('data', ({ data }) => records.push(...JSON.parse(data)) >= ${RECORDS} && resolve(records))
    events.onerror = () => events.readyState === EventSource.CLOSED && reject(new Error('EventSource has given up'))
    setTimeout(() => resolve(records), ${TIMEOUT_MS})
  })`)
}
