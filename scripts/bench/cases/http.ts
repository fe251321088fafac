import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { npmPackage } from '../../checks/kafka-logins/programs.js'
import { SELF } from '../harness/figure.js'
import { inRounds } from '../harness/rounds.js'
import { median } from '../harness/statistics.js'
import { fanOutDelaysMs, HttpLoad, RECORD, repeat } from '../load/http-load.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchCase, BenchContext } from '../harness/case.js'

const REFERENCE_VERSION = '0.3.7'
const REFERENCE = `the protocol's reference server ${REFERENCE_VERSION}`
const LIBRARY = "Catenary's library"
const UNUSED = "Catenary's library, without --http-api"
const WRITERS = 64
const STREAMS = 16
const HISTORY_ARRAYS = 100
const ARRAY_RECORDS = 5_000
const ONE_APPEND = 'one append at a time'

/** One figure of one subject. */
interface HttpTurn {
  readonly setting: string
  readonly subject: string
  readonly unit: string
  readonly measure: (seconds: number) => Promise<number>
}

type Cleanups = Array<() => unknown>

export const http: BenchCase = {
  name: 'http',
  summary: 'the HTTP API, next to the library and to the reference server of its protocol, which it installs with npm',
  onlyByName: true,

  async run (context) {
    const cleanups: Cleanups = []
    try {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
      cleanups.push(async () => await rm(folder, { recursive: true }))
      context.report.note('The reference server has one copy in its file store. Catenary has three copies')
      await measure(context, await turnsIn(folder, cleanups))
    } finally {
      for (const cleanup of cleanups.reverse()) {
        await cleanup()
      }
    }
  }
}

async function measure ({ runs, seconds, report }: BenchContext, turns: readonly HttpTurn[]): Promise<void> {
  const rounds = { runs, seconds, warmUpSeconds: 3 * seconds }
  const results = await inRounds(turns, rounds, async (turn, seconds) => await turn.measure(seconds))
  for (const [index, { setting, subject, unit }] of turns.entries()) {
    report.add({ case: 'http', setting, subject, unit, runs: results[index]! })
  }
}

async function turnsIn (folder: string, cleanups: Cleanups): Promise<HttpTurn[]> {
  const served = await startCluster(join(folder, 'served'), true, cleanups)
  const unused = await startCluster(join(folder, 'unused'), false, cleanups)
  const own = await prepare(served.url!, cleanups)
  const reference = await prepare(await startReference(join(folder, 'reference'), cleanups), cleanups)
  const history = await served.open('history')
  const streams = new Map([[LIBRARY, await served.open('native')], [UNUSED, await unused.open('native')]])
  const loads = new Map([[SELF, own], [REFERENCE, reference]])

  const latency = (subject: string, append: () => Promise<unknown>): HttpTurn => ({
    setting: ONE_APPEND,
    subject,
    unit: 'ms, median',
    measure: async seconds => median((await repeat(1, seconds, append)).durationsMs)
  })
  const rate = (setting: string, subject: string, call: (loop: number) => Promise<unknown>): HttpTurn => ({
    setting,
    subject,
    unit: 'records/s',
    measure: async seconds => (await repeat(WRITERS, seconds, call)).perSecond
  })
  const reading = (subject: string, read: () => Promise<unknown>): HttpTurn => ({
    setting: 'a read from the start',
    subject,
    unit: 'records/s',
    measure: async seconds => HISTORY_ARRAYS * ARRAY_RECORDS * (await repeat(1, seconds, read)).perSecond
  })
  const oneStream = `${WRITERS} writers on one stream`
  const manyStreams = `${WRITERS} writers on ${STREAMS} streams`

  return [
    ...Array.from(
      loads,
      ([subject, load]) => rate(oneStream, subject, async () => await load.append('s0'))
    ),
    ...Array.from(
      streams,
      ([subject, stream]) => rate(oneStream, subject, async () => await stream.append({ value: RECORD }))
    ),
    ...Array.from(
      loads,
      ([subject, load]) => rate(manyStreams, subject, async loop => await load.append(`s${loop % STREAMS}`))
    ),
    latency(SELF, async () => await own.append('s0')),
    latency(REFERENCE, async () => await reference.append('s0')),
    ...Array.from(streams, ([subject, stream]) => latency(subject, async () => await stream.append({ value: RECORD }))),
    reading(SELF, async () => await own.send('GET', 'history')),
    reading(LIBRARY, async () => await parseAll(history)),
    {
      setting: 'to 1,000 readers of events, at ten records a second',
      subject: SELF,
      unit: 'ms, median',
      measure: async seconds => median(await fanOutDelaysMs(own, 'events', seconds))
    }
  ]
}

async function parseAll (stream: Stream): Promise<void> {
  for await (const block of stream.stream()) {
    block.json()
  }
}

async function prepare (url: string, cleanups: Cleanups): Promise<HttpLoad> {
  const load = new HttpLoad(url)
  cleanups.push(() => load.close())
  for (const name of [...Array.from({ length: STREAMS }, (_, index) => `s${index}`), 'history', 'events']) {
    await load.send('PUT', name)
  }
  for (let count = 0; count < HISTORY_ARRAYS; count++) {
    await load.send('POST', 'history', `[${Array(ARRAY_RECORDS).fill(RECORD).join()}]`)
  }

  return load
}

async function startCluster (
  data: string,
  httpApi: boolean,
  cleanups: Cleanups
): Promise<{ readonly url: string | undefined, readonly open: (name: string) => Promise<Stream> }> {
  const testnet = await startTestnet({ nodes: 3, data, httpApi })
  cleanups.push(async () => await testnet.stop())
  const client = await connect({ peers: testnet.peers })
  cleanups.push(async () => await client.close())

  return {
    url: testnet.httpServers[0],
    open: async name => await client.createStream(name, { content: 'records' }, { ifExists: 'open' })
  }
}

async function startReference (dataDir: string, cleanups: Cleanups): Promise<string> {
  const library = pathToFileURL(join(npmPackage('@durable-streams/server', REFERENCE_VERSION), 'dist/index.js'))
  const [port] = await freePorts(1)
  const program = `import { DurableStreamTestServer } from '${library.href}'
    await new DurableStreamTestServer(${JSON.stringify({ port, dataDir })}).start()
    process.on('disconnect', () => process.exit()).send('started')`
  const server = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc']
  })
  const exited = once(server, 'exit')
  cleanups.push(async () => {
    server.kill()
    await exited
  })
  await Promise.race([once(server, 'message'), exited])

  return `http://127.0.0.1:${port}`
}
