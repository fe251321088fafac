/** Measures, in a real Chromium, what the web console costs its user, the nodes, and concurrent writers. */
import { mkdtemp, rm } from 'node:fs/promises'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import PQueue from 'p-queue'
import { connect } from '../../../src/connect.js'
import { PROGRESS_MS } from '../../../src/console/page/worker/cluster-watch.js'
import { startConsole } from '../../../src/console/server.js'
import { ConsoleWindow, findChromium } from '../../../test/console/console-window.js'
import { MAIN, cpuMsOf } from '../harness/command.js'
import { SELF } from '../harness/figure.js'
import { CpuMeter, memoryOf } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { median } from '../harness/statistics.js'
import { startCatenary } from '../peers/catenary.js'
import type { Client } from '../../../src/client/index.js'
import type { ConsoleServer } from '../../../src/console/server.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { Member } from '../harness/member.js'
import type { CatenaryTarget } from '../peers/catenary.js'
import type { RunningSubject } from '../peers/subject.js'

/** the page's title once it shows the cluster */
const SHOWN = /\d+ nodes, [\d,]+ stream/
const COPIES = 3
const SIZE = 100
const KIB = 2 ** 10
const MIB = 2 ** 20
/** of a first visit, compressed, in KB */
const PAGE_GOAL = 60
const WORKER_GOAL = 250
/** CPU time until the cluster is shown, in times of `catenary status` */
const PICTURE_GOAL = 2
/** A browser has finished starting once it uses at most `cpuMs` of CPU time within `forMs`. */
const QUIET_BROWSER = { cpuMs: 50, forMs: 1_000 }
/** open pages while streams are quiet, and while they are written to */
const QUIET_PAGES = 10
const BUSY_PAGES = 3
/** what follows from opening a page is over by then */
const OPENED_MS = 3_000
const QUIET_STREAMS = 1_000
const QUICK_STREAMS = 100
const CREATED_AT_ONCE = 16
/** each node announces four new streams a second to the DHT, and isn't quiet until all are announced */
const SETTLE_MS = 85_000
const QUIET_SECONDS_MIN = 8
/** % of a core that the pages take of each node */
const QUIET_GOAL = 2
/** with consoles, of what is appended without */
const APPEND_GOAL = 0.98
const TAIL_RATE = 100_000
const TAIL_MINUTES = 10
const QUICK_TAIL_MINUTES = 0.2
/** the page has warmed up by then */
const TAIL_WARM_UP_SECONDS = 10
const SAMPLES = 20
const PAUSE_GOAL_MS = 100
/** memory in the second half of the time, in times of the first */
const GROWTH_GOAL = 1.1

export const console: BenchCase = {
  name: 'console',
  summary:
    'the web console: its size, its CPU time, and what open pages cost writers; requires Chromium, as all of these',
  onlyByName: true,

  async run (context) {
    const [member] = await context.fleet.need({ copies: COPIES, load: 'append', peers: false })
    await withConsole(member!.running, async (server, client) => {
      await measureSizes(server, context)
      await measureFirstPicture(server, client, context)
      await measureAppends(server, member!, context)
    })
  }
}

export const consoleQuiet: BenchCase = {
  name: 'console-quiet',
  summary: `what ${QUIET_PAGES} open pages cost the nodes of ${QUIET_STREAMS.toLocaleString('en')} quiet streams`,
  onlyByName: true,

  async run (context) {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const running = await startCatenary(COPIES, folder)
    try {
      await withConsole(running, async (server, client) => {
        await createStreams(client, context.quick ? QUICK_STREAMS : QUIET_STREAMS)
        await measureQuiet(server, running, context)
      })
    } finally {
      await running.stop()
      await rm(folder, { recursive: true, force: true })
    }
  }
}

export const consoleTail: BenchCase = {
  name: 'console-tail',
  summary: `the web console while a stream is written to at full speed, over --minutes [default: ${TAIL_MINUTES}]`,
  onlyByName: true,

  async run (context) {
    const [member] = await context.fleet.need({ copies: 1, load: 'appendPaced', peers: false })
    await withConsole(member!.running, async server => {
      await measureTail(server, member!, context)
    })
  }
}

async function withConsole (
  running: RunningSubject,
  measure: (server: ConsoleServer, client: Client) => Promise<void>
): Promise<void> {
  await using client = await connect({ peers: (running.target as CatenaryTarget).peers })
  const server = await startConsole(client, { isPublic: true })
  try {
    await measure(server, client)
  } finally {
    await server.stop()
  }
}

async function withBrowser<T> (measure: (browser: ConsoleWindow) => Promise<T>): Promise<T> {
  const path = findChromium()
  if (path == null) {
    throw new Error("Chromium isn't installed: on Debian, run apt-get install chromium")
  }
  const browser = await ConsoleWindow.start(path)
  try {
    return await measure(browser)
  } finally {
    await browser.stop()
  }
}

async function measureSizes ({ url }: ConsoleServer, { report }: BenchContext): Promise<void> {
  const known = new Set<string>()
  /** of a file and those that it imports, as far as they weren't transferred yet */
  const sizeOf = async (name: string): Promise<number> => {
    if (known.has(name)) {
      return 0
    }
    known.add(name)
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
    get(new URL(name, url), { headers: { 'accept-encoding': 'gzip' } }, response => {
      buffer(response).then(resolve, reject)
    }).on('error', reject)
    const zipped = await promise
    let bytes = zipped.length
    for (const [, part = ''] of gunzipSync(zipped).toString().matchAll(/(?:from|import)"\.\/([\w-]+\.js)"/g)) {
      bytes += await sizeOf(part)
    }

    return bytes
  }
  for (
    const [part, files, atMost] of [
      ['page', ['', 'style.css', 'icon.svg', 'page.js'], PAGE_GOAL],
      ['worker', ['worker.js'], WORKER_GOAL]
    ] as const
  ) {
    let bytes = 0
    for (const file of files) {
      bytes += await sizeOf(file)
    }
    report.add({
      case: 'console',
      setting: `first visit, ${part}`,
      subject: SELF,
      unit: 'KB over the wire',
      runs: [bytes / 1000],
      goals: [{ atMost }]
    })
  }
}

/** Opens the page in a browser that has never seen it, until it shows the state of the cluster. */
async function measureFirstPicture (
  { url }: ConsoleServer,
  client: Client,
  { runs, report }: BenchContext
): Promise<void> {
  const peers = client.peers.flatMap(({ addresses }) => addresses)
  const pictures: number[] = []
  const commands: number[] = []
  for (let run = 0; run <= runs; run++) {
    const command = await cpuMsOf([MAIN, 'status'], peers)
    const picture = await withBrowser(async browser => {
      const before = await cpuMsOnceQuiet(browser)
      await browser.open(url)
      await browser.textWith(SHOWN)
      return await browserCpuMs(browser) - before
    })
    if (run > 0) {
      commands.push(command)
      pictures.push(picture)
    }
  }
  const common = { case: 'console', subject: SELF }
  const of = median(commands)
  report.add(
    { ...common, setting: 'catenary status', unit: 'ms of CPU', runs: commands },
    { ...common, setting: 'first picture of the cluster', unit: 'ms of CPU', runs: pictures },
    {
      ...common,
      setting: 'first picture of the cluster',
      unit: 'times catenary status',
      runs: pictures.map(ms => ms / of),
      goals: [{ atMost: PICTURE_GOAL }]
    }
  )
}

/** Waits for the end of the browser's own start, which isn't the page's work. Returns its CPU time by then. */
async function cpuMsOnceQuiet (browser: ConsoleWindow): Promise<number> {
  for (let before = -Infinity;; await delay(QUIET_BROWSER.forMs)) {
    const cpuMs = await browserCpuMs(browser)
    if (cpuMs - before <= QUIET_BROWSER.cpuMs) {
      return cpuMs
    }
    before = cpuMs
  }
}

/** Shows the cluster in several windows. */
async function open (browser: ConsoleWindow, url: string, count: number): Promise<readonly ConsoleWindow[]> {
  const windows = [browser]
  while (windows.length < count) {
    windows.push(await ConsoleWindow.of(browser.browser, await browser.page.context().newPage()))
  }
  await show(windows, url)

  return windows
}

async function show (windows: readonly ConsoleWindow[], url: string): Promise<void> {
  for (const window of windows) {
    await window.open(url)
    if (url !== 'about:blank') {
      await window.textWith(SHOWN)
      if (await window.run('document.hidden')) {
        throw new Error('a hidden page follows nothing')
      }
    }
  }
}

async function measureAppends (
  { url }: ConsoleServer,
  member: Member,
  { runs, seconds: wanted, report }: BenchContext
): Promise<void> {
  // a run that is shorter than the time between two updates of a page could miss its work
  const seconds = Math.ceil(wanted * 1000 / PROGRESS_MS) * PROGRESS_MS / 1000
  const without = 'no console open, 3 copies, quorum, sync, 100 B'
  await withBrowser(async browser => {
    const windows = await open(browser, url, BUSY_PAGES)
    const shown = ['about:blank', url]
    const results = await inRounds(shown, { runs, seconds }, async (page, seconds) => {
      await show(windows, page)
      const { client, topic } = await member.makeTopic({ copies: COPIES })
      await delay(OPENED_MS)
      const meter = await CpuMeter.start([...member.processes, { name: 'server of the page', pid: process.pid }])
      const browserMs = await browserCpuMs(browser)
      const { records, seconds: took } = await client.run('append', { topic, size: SIZE, ack: 'quorum', seconds })
      const cpu = new Map([
        ...await meter.stop(),
        ['browser', (await browserCpuMs(browser) - browserMs) / 1000] as const
      ])
      return {
        recordsPerSecond: records / took,
        cpu: new Map([...cpu].map(([name, seconds]) => [name, seconds / records * 1e6]))
      }
    })
    for (const [index, setting] of [without, `${BUSY_PAGES} consoles open, 3 copies, quorum, sync, 100 B`].entries()) {
      report.add({
        case: 'console',
        setting,
        subject: SELF,
        unit: 'records/s',
        runs: results[index]!.map(({ recordsPerSecond }) => recordsPerSecond),
        cpu: results[index]!.map(({ cpu }) => cpu),
        goals: index === 0 ? [] : [{ atLeast: APPEND_GOAL, of: { setting: without } }]
      }, {
        // varies much less than the rate
        case: 'console',
        setting,
        subject: SELF,
        unit: '% of all CPU time, by the browser and the server of the page',
        runs: results[index]!.map(({ cpu }) =>
          100 * (cpu.get('browser')! + cpu.get('server of the page')!) / [...cpu.values()].reduce((a, b) => a + b)
        )
      })
    }
  })
}

async function createStreams (client: Client, count: number): Promise<void> {
  const queue = new PQueue({ concurrency: CREATED_AT_ONCE })
  await Promise.all(Array.from({ length: count }, async (_, index) =>
    await queue.add(async () => {
      await client.createStream(`quiet.${index}`, { replication: COPIES, segmentBytes: 64 * KIB })
    })))
  await delay(SETTLE_MS)
}

async function measureQuiet (
  { url }: ConsoleServer,
  { processes }: RunningSubject,
  { seconds, quick, report }: BenchContext
): Promise<void> {
  const before = processes.map((): number[] => [])
  const during = processes.map((): number[] => [])
  await withBrowser(async browser => {
    const windows = await open(browser, url, QUIET_PAGES)
    // in this order, because the nodes become quieter: new streams are announced to the DHT one at a time
    for (
      const [page, percents] of [
        ['about:blank', before],
        [url, during],
        [url, during],
        ['about:blank', before]
      ] as const
    ) {
      await show(windows, page)
      await delay(OPENED_MS)
      const meter = await CpuMeter.start(processes)
      const startedMs = performance.now()
      await delay(Math.max(QUIET_SECONDS_MIN, seconds) * 1000)
      const lastedMs = performance.now() - startedMs
      ;[...(await meter.stop()).values()].forEach((seconds, node) => {
        percents[node]!.push(seconds * 1000 / lastedMs * 100)
      })
    }
  })
  const common = { case: 'console-quiet', subject: SELF, unit: '% of a core, 3 nodes as runs' }
  const streams = `${(quick ? QUICK_STREAMS : QUIET_STREAMS).toLocaleString('en')} quiet streams`
  report.add(
    { ...common, setting: `${streams}, no page open`, runs: before.map(median) },
    { ...common, setting: `${streams}, ${QUIET_PAGES} pages open`, runs: during.map(median) },
    {
      ...common,
      setting: `${streams}, by ${QUIET_PAGES} pages alone`,
      runs: during.map((percents, node) => median(percents) - median(before[node]!)),
      goals: [{ atMost: QUIET_GOAL }]
    }
  )
}

/** Watches a page that follows a stream, which is written to faster than anyone can read. */
async function measureTail (
  { url }: ConsoleServer,
  member: Member,
  { quick, minutes = quick ? QUICK_TAIL_MINUTES : TAIL_MINUTES, report }: BenchContext
): Promise<void> {
  const { client, topic } = await member.makeTopic({ copies: 1, durability: 'interval' })
  await withBrowser(async browser => {
    const seconds = minutes * 60
    const written = client.run('appendPaced', {
      topic,
      size: SIZE,
      ack: 'quorum',
      seconds: TAIL_WARM_UP_SECONDS + seconds,
      rate: TAIL_RATE
    })
    await browser.open(`${url}#/stream/${topic}`)
    await browser.textWith('Verified up to')
    await delay(TAIL_WARM_UP_SECONDS * 1000)
    await browser.run(`{
      globalThis.pauses = [0]
      new PerformanceObserver(list => pauses.push(...list.getEntries().map(({ duration }) => duration)))
        .observe({ type: 'longtask' })
      // drawing that runs no script may not count as a long task
      new PerformanceObserver(list => list.getEntries().forEach(({ startTime, duration, renderStart }) => {
        pauses.push(renderStart === 0 ? 0 : startTime + duration - renderStart)
      })).observe({ type: 'long-animation-frame' })
    }`)
    const verified = async (): Promise<number> =>
      Number(/([\d,]+) verified/.exec(await browser.run('document.body.innerText'))?.[1]?.replaceAll(',', ''))
    const [verifiedBefore, startedMs] = [await verified(), performance.now()]
    const memory: number[] = []
    for (let sample = 0; sample < SAMPLES; sample++) {
      await delay(seconds * 1000 / SAMPLES)
      const uses = await Promise.all(
        (await processesOf(browser)).flatMap(({ type, id }) => type === 'renderer' ? [id] : []).map(memoryOf)
      )
      memory.push(uses.reduce((sum, { anonymousBytes }) => sum + anonymousBytes / MIB, 0))
    }
    const verifiedPerSecond = (await verified() - verifiedBefore) * 1000 / (performance.now() - startedMs)
    const common = {
      case: 'console-tail',
      setting: `${TAIL_RATE.toLocaleString('en')} blocks/s of 100 B for ${minutes} minutes`,
      subject: SELF
    }
    report.add(
      { ...common, unit: 'blocks/s verified by the page', runs: [verifiedPerSecond] },
      {
        ...common,
        unit: 'ms, longest pause of the page',
        runs: [await browser.run<number>('Math.max(...pauses)')],
        goals: [{ atMost: PAUSE_GOAL_MS }]
      },
      { ...common, unit: 'MiB of the page', runs: memory },
      {
        ...common,
        unit: 'times the memory of the first half in the second',
        runs: [median(memory.slice(SAMPLES / 2)) / median(memory.slice(0, SAMPLES / 2))],
        goals: [{ atMost: GROWTH_GOAL }]
      }
    )
    await written
  })
}

async function processesOf ({ browser }: ConsoleWindow): Promise<Array<{ type: string, id: number, cpuTime: number }>> {
  const devTools = await browser.newBrowserCDPSession()
  const { processInfo } = await devTools.send('SystemInfo.getProcessInfo')
  await devTools.detach()

  return processInfo
}

/** Returns the CPU time that the running processes of the browser have taken, in ms. */
async function browserCpuMs (browser: ConsoleWindow): Promise<number> {
  return (await processesOf(browser)).reduce((sum, { cpuTime }) => sum + cpuTime * 1000, 0)
}
