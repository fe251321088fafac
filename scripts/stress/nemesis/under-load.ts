/**
 * What scenarios have in common in which an operator changes a cluster: three streams are written to meanwhile.
 * Afterwards everything that was acknowledged is looked for, and every segment must have as many copies as it should.
 */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { CatenaryError } from '../../../src/base/errors.js'
import { findAll } from './find-all.js'
import { LoadProcess } from './load-process.js'
import { faultCounts, readNotes } from './report.js'
import { recovered } from './torment.js'
import { Watcher } from './watcher.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { InsideOptions } from './inside-options.js'
import type { Report } from './report.js'
import type { PastFault } from './torment.js'
import type { Watched } from './watcher.js'

const REPLICATION = 3
const SEGMENT_BYTES = 256 * 1024
const STREAMS = [
  { name: 'orders', writers: 2, conditional: false },
  { name: 'events', writers: 2, conditional: false },
  { name: 'tails', writers: 2, conditional: true }
] as const
/** how long what an operator asks for may take until it is done */
const PATIENCE_MS = 180_000
const RETRY_MS = 500
/** time in ms after which a wait is reported */
const QUIET_MS = 20_000

/** A cluster that changes. */
export interface Changing {
  readonly operator: Client
  /** file of the operator's key */
  readonly operatorKey: string
  /** where writers begin to look for nodes */
  readonly peers: readonly string[]
  /** the nodes that belong to it now */
  readonly nodes: readonly Watched[]
  /** what was done to it */
  readonly past: readonly PastFault[]
}

export interface UnderLoadOptions extends Pick<InsideOptions, 'folder' | 'minutes' | 'seed'> {
  /** what the nodes' network is */
  readonly on: string
  /**
   * how long a writer may wait for an acknowledgement, ms, until its write has failed
   *
   * @default so long that the run fails first
   */
  readonly deadlineMs?: number
  /** gives each stream one writer instead of two, to leave CPU time for many processes @default false */
  readonly isLight?: boolean
  readonly signal: AbortSignal
}

/** @param change - changes the cluster; what it is given resolves once all streams are written to again */
export async function underLoad (
  cluster: Changing,
  options: UnderLoadOptions,
  change: (goesOn: () => Promise<void>) => Promise<void>
): Promise<Report> {
  const { operator, operatorKey, peers } = cluster
  const { folder, minutes, seed, on, deadlineMs, signal } = options
  await untilWhole(cluster, signal)
  const streams: Stream[] = []
  for (const { name } of STREAMS) {
    const compression = name === 'events' ? 'zstd' : undefined
    streams.push(
      await operator.createStream(name, {
        content: 'bytes',
        replication: REPLICATION,
        segmentBytes: SEGMENT_BYTES,
        compression
      })
    )
  }
  const file = join(folder, 'acknowledged.log')
  const { cluster: id } = (await operator.status()).flatMap(({ status }) => status ?? [])[0]!
  const loaded = options.isLight === true ? STREAMS.map(stream => ({ ...stream, writers: 1 })) : STREAMS
  const load = await LoadProcess.start(
    { cluster: id, peers, key: operatorKey, file, streams: loaded, deadlineMs },
    join(folder, 'writers.log')
  )
  const acked = (stream: string): number => {
    if (load.failure != null) {
      throw new Error(load.failure)
    }
    return load.acked(stream)
  }

  const wrong: string[] = []
  const goesOn = async (): Promise<void> => {
    await recovered({ streams: STREAMS.map(({ name }) => name), acked, signal })
  }
  try {
    await goesOn()
    await change(goesOn)
  } catch (err) {
    say((err as Error).message)
    wrong.push((err as Error).message)
  }
  if (signal.aborted) {
    load.kill()
  }
  signal.throwIfAborted()
  await load.stop()
  if (load.failure != null) {
    wrong.push(load.failure)
  }

  say('waiting until all is whole')
  await untilWhole(cluster, signal).catch((err: unknown) => {
    wrong.push((err as Error).message)
  })
  say('reading everything')
  const { checkers, longest, pauses } = await readNotes(file)
  const { sums, wrong: missing } = await findAll(streams, cluster.nodes, checkers)
  const watcher = new Watcher(operator, cluster.nodes, streams)
  wrong.push(...missing, ...await watcher.differing())

  return {
    seed,
    minutes,
    on,
    ...sums,
    failed: load.failed,
    longestPauseMs: Math.max(0, ...longest.map(({ ms }) => ms)),
    elections: await watcher.elections(),
    quarantines: watcher.quarantined.size,
    scrubbed: 0,
    faults: faultCounts(cluster.past, pauses),
    wrong
  }
}

/** Repeats an operator's request until it is accepted: other copies may be missing, or the called node unavailable. */
export async function untilTaken<T> (what: string, act: () => Promise<T>, signal: AbortSignal): Promise<T> {
  const giveUpAt = performance.now() + PATIENCE_MS
  const tell = teller()
  while (true) {
    signal.throwIfAborted()
    try {
      return await act()
    } catch (err) {
      if (!(err instanceof CatenaryError) || performance.now() > giveUpAt) {
        throw new Error(`${what}: ${(err as Error).message}`, { cause: err })
      }
      tell(`${what}: ${err.message}`)
    }
    await delay(RETRY_MS)
  }
}

/** Resolves once every segment has all its copies. @throws naming what isn't where it should be after a long while */
export async function untilWhole (cluster: Pick<Changing, 'operator' | 'nodes'>, signal: AbortSignal): Promise<void> {
  const giveUpAt = performance.now() + PATIENCE_MS
  const tell = teller()
  while (true) {
    signal.throwIfAborted()
    const why = await whyNotWhole(cluster).catch((err: unknown) => (err as Error).message)
    if (why == null) {
      return
    }
    if (performance.now() > giveUpAt) {
      throw new Error(`not whole after ${PATIENCE_MS} ms: ${why}`)
    }
    tell(why)
    await delay(RETRY_MS)
  }
}

async function whyNotWhole ({ operator, nodes }: Pick<Changing, 'operator' | 'nodes'>): Promise<string | undefined> {
  const names = (await operator.listStreams()).map(({ name }) => name)
  const reports = await operator.status()
  const open = reports.flatMap(({ status }) => status?.shards ?? []).filter(({ state }) => state === 'opened')
  const silent = reports.flatMap(({ error }) => error == null ? [] : [`; ${error.message}`]).join('')
  for (const name of ['catalog', ...names]) {
    const shards = open.filter(shard => shard.name === name)
    const newest = Math.max(...shards.map(({ number }) => number))
    const present = shards.filter(({ number }) => number === newest).length
    if (present < copiesOn(nodes)) {
      return `segment ${newest} of ${name} is open on ${present} nodes${silent}`
    }
    const why = await whyNotHeld(nodes, name, shards[0]!.stream, newest)
    if (why != null) {
      return why
    }
  }

  return undefined
}

function copiesOn ({ length }: readonly Watched[]): number {
  return Math.min(REPLICATION, length)
}

/** Every sealed segment must be on as many nodes as its stream asks for. */
async function whyNotHeld (
  nodes: readonly Watched[],
  name: string,
  stream: string,
  below: number
): Promise<string | undefined> {
  // the numbers of each node's sealed segments: an index or a packed file exists once a segment is sealed
  const sealed = await Promise.all(nodes.map(async ({ data }) => {
    const files = await readdir(join(data, 'streams', stream)).catch((): string[] => [])
    return new Set(files.filter(file => /\.(?:index|packed)$/.test(file)).map(file => Number.parseInt(file, 10)))
  }))
  for (let number = 0; number < below; number++) {
    const copies = sealed.filter(numbers => numbers.has(number)).length
    if (copies < copiesOn(nodes)) {
      return `segment ${number} of ${name} is on ${copies} nodes`
    }
  }

  return undefined
}

/** Says what is waited for, once every so often. */
function teller (): (what: string) => void {
  let nextAt = performance.now() + QUIET_MS

  return what => {
    if (performance.now() > nextAt) {
      say(`  still waiting: ${what}`)
      nextAt = performance.now() + QUIET_MS
    }
  }
}

export function say (text: string): void {
  process.stderr.write(`${text}\n`)
}
