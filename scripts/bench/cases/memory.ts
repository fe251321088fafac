import { mkdtemp, rm, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { SELF } from '../harness/figure.js'
import { Member } from '../harness/member.js'
import { memoryOf } from '../harness/processes.js'
import { formatBytes } from '../harness/report.js'
import { catenary, startCatenary } from '../peers/catenary.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { MemoryUse } from '../harness/processes.js'

const COPIES = 3
const PRODUCERS = 2
const MINUTES = 0.5
const QUICK_MINUTES = 0.1
/** samples of a run that is shorter than as many minutes; a longer one has one a minute */
const SAMPLES = 5
/** length of one append, in seconds */
const SLICE_SECONDS = 2
/** of the disk's free space that the data may take */
const DISK_SHARE = 0.6
const TRIM_DELAY_SECONDS = 5
const MIB = 2 ** 20

interface Load {
  /** of each record, in bytes */
  readonly size: number
  /** the stream's retention @default everything is kept */
  readonly keptBytes?: number | undefined
}

export const memory: BenchCase = {
  name: 'memory',
  summary: 'memory of nodes under full load, over --minutes',
  run: async context => {
    const [member] = await context.fleet.need({ copies: COPIES, load: 'append', peers: false })
    await measure(context, memory.name, member!, { size: 100 })
  }
}

export const memoryLarge: BenchCase = {
  name: 'memory-large',
  summary: 'memory of nodes under full load with records of 16 KiB, over --minutes',
  onlyByName: true,
  run: async context => {
    await context.fleet.stop()
    const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    // no disk would hold minutes of such records, unless the nodes delete the old ones soon
    const running = await startCatenary(COPIES, folder, () => ['--trim-delay', `${TRIM_DELAY_SECONDS}s`])
    const member = new Member(catenary, catenary.modes![0]!, COPIES, running)
    try {
      await measure(context, memoryLarge.name, member, { size: 16_384, keptBytes: 1024 * MIB })
    } finally {
      await member.leave()
      await running.stop()
      await rm(folder, { recursive: true, force: true })
    }
  }
}

async function measure (
  { quick, minutes = quick ? QUICK_MINUTES : MINUTES, report }: BenchContext,
  name: string,
  member: Member,
  { size, keptBytes }: Load
): Promise<void> {
  const samples = Math.max(SAMPLES, Math.floor(minutes))
  const everyMs = minutes * 60_000 / samples
  const stop = new AbortController()
  const bytesPerSecond = keptBytes == null ? await bytesPerSecondMax(minutes * 60) : Infinity
  const load = keepLoaded(member, { size, keptBytes, bytesPerSecond }, stop.signal)
  // it runs until it is stopped; an earlier failure is thrown below
  load.catch(() => {
    stop.abort()
  })

  for (let sample = 1; sample <= samples && !stop.signal.aborted; sample++) {
    await delay(everyMs)
    const uses = await Promise.all(member.running.processes.map(async ({ pid }) => memoryOf(pid)))
    const setting = `full load, after ${
      (sample * everyMs / 60_000).toLocaleString('en-US', { maximumFractionDigits: 2 })
    } minutes, 3 nodes as runs`
    const add = (unit: string, of: (use: MemoryUse) => number): void => {
      report.add({ case: name, setting, subject: SELF, unit, runs: uses.map(use => of(use) / MIB) })
    }
    add('MiB resident', use => use.residentBytes)
    add('MiB of it no files', use => use.anonymousBytes)
  }
  stop.abort()
  const { records, seconds, wasHeldBack } = await load
  report.add({
    case: name,
    setting: `full load, ${PRODUCERS} producers, 3 copies, quorum, sync, ${formatBytes(size)}`,
    subject: SELF,
    unit: 'records/s',
    runs: [records / seconds],
    note: wasHeldBack ? 'held back so that the disk is enough' : undefined
  })
}

interface Loaded {
  readonly records: number
  readonly seconds: number
  readonly wasHeldBack: boolean
}

/** Appends as fast as it goes, or as the disk has room for. */
async function keepLoaded (
  member: Member,
  { size, keptBytes, bytesPerSecond }: Load & { readonly bytesPerSecond: number },
  signal: AbortSignal
): Promise<Loaded> {
  const topic = member.newTopic()
  const clients = await member.clients(PRODUCERS)
  await clients[0]!.run('create', { topic, copies: COPIES, keptBytes })

  const startedMs = performance.now()
  let records = 0
  let wasHeldBack = false
  while (!signal.aborted) {
    const results = await Promise.all(
      clients.map(async client => client.run('append', { topic, size, ack: 'quorum', seconds: SLICE_SECONDS }))
    )
    records += results.reduce((sum, result) => sum + result.records, 0)
    const aheadMs = records * size / bytesPerSecond * 1000 - (performance.now() - startedMs)
    if (aheadMs > 0) {
      wasHeldBack = true
      await delay(aheadMs)
    }
  }

  return { records, seconds: (performance.now() - startedMs) / 1000, wasHeldBack }
}

/** What all copies together leave room for. */
async function bytesPerSecondMax (seconds: number): Promise<number> {
  const { bavail, bsize } = await statfs(tmpdir())

  return bavail * bsize * DISK_SHARE / COPIES / seconds
}
