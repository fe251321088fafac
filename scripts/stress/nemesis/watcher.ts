/** Looks at the cluster from outside: what its nodes say of themselves, and what lies in their folders. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { orIfMissing } from '../../../src/storage/disk/disk.js'
import { hashOfSegmentFile } from '../../../test/cluster/data-files.js'
import { isSealedFile } from './damage.js'
import type { Client, NodeReport, ScrubReport, Stream } from '../../../src/api/surface.js'
import type { ShardStatus } from '../../../src/protocols/admin/service.js'
import type { Victim } from './victims.js'

const LOOK_EVERY_MS = 250
const COPIES_DEFAULT = 3

/** A node, and where its files are. */
export type Watched = Pick<Victim, 'name' | 'peerId' | 'data'>

export class Watcher {
  /** node, segment and reason of every shard that was seen in quarantine */
  readonly quarantined = new Set<string>()
  /** shards that nodes quarantined during verification: a repair may replace them before the watcher sees them */
  scrubbed = 0
  readonly #client: Client
  readonly #victims: readonly Watched[]
  readonly #streams: readonly Stream[]
  #reports: readonly NodeReport[] = []

  constructor (client: Client, victims: readonly Watched[], streams: readonly Stream[]) {
    this.#client = client
    this.#victims = victims
    this.#streams = streams
  }

  /** Asks all nodes, and notes what is quarantined. */
  async look (): Promise<NodeReport[]> {
    const reports = this.#reports = await this.#client.status()
    for (const { peerId, status } of reports) {
      for (const { state, name, number, reason } of status?.shards ?? []) {
        if (state === 'quarantined') {
          this.quarantined.add(`${this.#nameOf(peerId)}, segment ${number} of ${name}: ${reason ?? ''}`)
        }
      }
    }

    return reports
  }

  /** Returns the shards of a stream's open segment as of the last look, the master first. */
  shardsOf (name: string): Array<ShardStatus & { readonly peerId: string }> {
    const shards = openShards(this.#reports).filter(shard => shard.name === name)
    const { number } = newest(shards)

    return shards.filter(shard => shard.number === number)
      .sort((a, b) => Number(b.role === 'master') - Number(a.role === 'master'))
  }

  /** Records the shards that nodes quarantined when they verified all segments. @throws if a node didn't */
  noteScrub (reports: readonly ScrubReport[]): void {
    for (const { peerId, progress, error } of reports) {
      if (error != null) {
        throw new Error(`${this.#nameOf(peerId)} did not verify all segments: ${error.message}`, { cause: error })
      }
      this.scrubbed += progress.damaged
    }
  }

  /** Waits until everything is where it should be; resolves with what still isn't after that long, or undefined. */
  async untilWhole (timeoutMs: number): Promise<string | undefined> {
    const giveUpAt = performance.now() + timeoutMs
    let why: string | undefined

    do {
      try {
        why = await this.#whyNotWhole()
      } catch (err) {
        why = (err as Error).message
      }
      if (why == null) {
        return undefined
      }
      await delay(LOOK_EVERY_MS)
    } while (performance.now() < giveUpAt)

    return why
  }

  /** Epochs that were begun by a vote and not by a seal, in all streams. */
  async elections (): Promise<number> {
    const shards = openShards(await this.look())

    return this.#streams.reduce((sum, { id }) => {
      const { epoch, number } = newest(shards.filter(({ stream }) => stream === id))
      return sum + epoch - 1 - number
    }, 0)
  }

  /** Sealed segments whose files are not the same on all nodes that have them. */
  async differing (): Promise<string[]> {
    const shards = openShards(await this.look())
    const wrong: string[] = []

    for (const { id, name } of this.#streams) {
      const { number } = newest(shards.filter(({ stream }) => stream === id))
      for (const [segment, paths] of await this.#sealedFiles(id, number)) {
        // a node may delete its copy meanwhile, if the segment has more than it needs
        const found = await Promise.all(
          paths.map(async path => await hashOfSegmentFile(path).catch(orIfMissing(undefined)))
        )
        const hashes = new Set(found.filter(hash => hash != null))
        if (hashes.size > 1) {
          wrong.push(`segment ${segment} of ${name} has ${hashes.size} contents on ${paths.length} nodes`)
        }
      }
    }

    return wrong
  }

  async #whyNotWhole (): Promise<string | undefined> {
    // first, because more is written all the time
    const ends = await Promise.all(this.#streams.map(async stream => (await stream.tail()).end))
    const before = openShards(await this.look())
    const reports = await this.look()
    const silent = reports.find(({ status }) => status == null)
    if (silent != null) {
      return `${this.#nameOf(silent.peerId)} doesn't answer: ${silent.error?.message ?? ''}`
    }
    if (reports.length < this.#victims.length) {
      return `only ${reports.length} nodes are known`
    }
    for (const { peerId, status } of reports) {
      const bad = status!.shards.find(({ state }) => state === 'quarantined')
      if (bad != null) {
        return `${this.#nameOf(peerId)} has segment ${bad.number} of ${bad.name} in quarantine: ${bad.reason ?? ''}`
      }
    }

    for (const [index, stream] of this.#streams.entries()) {
      const { number } = newest(before.filter(shard => shard.stream === stream.id))
      const why = await this.#whyNotWholeStream(stream, { end: ends[index]!, number }, reports)
      if (why != null) {
        return why
      }
    }
    // the streams of workloads and the cluster's own ones, which all have at least the default number of copies
    const short = openShards(reports).find(({ name }) =>
      this.shardsOf(name).length < Math.min(COPIES_DEFAULT, this.#victims.length)
    )

    return short == null ? undefined : `${short.name} is open on ${this.shardsOf(short.name).length} nodes`
  }

  /** All shards must have reached the end and the segment that the stream had before they were asked. */
  async #whyNotWholeStream (
    stream: Stream,
    { end, number }: { readonly end: number, readonly number: number },
    reports: readonly NodeReport[]
  ): Promise<string | undefined> {
    const copies = Math.min(stream.settings.replication, this.#victims.length)
    const current: ShardStatus[] = []

    for (const { peerId, status } of reports) {
      for (const shard of status!.shards.filter(shard => shard.stream === stream.id)) {
        if (shard.number < number) {
          return `${this.#nameOf(peerId)} is at segment ${shard.number} of ${stream.name}, others are at ${number}`
        }
        if (shard.durableEnd < end) {
          return `${this.#nameOf(peerId)} has ${stream.name} up to ${shard.durableEnd} of ${end}`
        }
        current.push(shard)
      }
    }
    if (current.length < copies) {
      return `segment ${number} of ${stream.name} is open on ${current.length} nodes, not ${copies}`
    }

    return await this.#whyNotHeld(stream, number)
  }

  /** Every sealed segment must be on all nodes that its descriptor names. */
  async #whyNotHeld (stream: Stream, below: number): Promise<string | undefined> {
    const { segments } = await stream.info()
    const held = await this.#sealedFiles(stream.id, below)

    for (let number = 0; number < below; number++) {
      const listed = segments.find(segment => segment.number === number)
      if (listed == null) {
        return `segment ${number} of ${stream.name} is not listed`
      }
      for (const { peerId } of listed.shards) {
        const data = this.#victims.find(victim => victim.peerId === peerId)?.data ?? ''
        if (held.get(number)?.some(path => path.startsWith(`${data}/`)) !== true) {
          return `${this.#nameOf(peerId)} doesn't have segment ${number} of ${stream.name}`
        }
      }
    }

    return undefined
  }

  /** Returns the paths of the files of each sealed segment below a number. */
  async #sealedFiles (stream: string, below: number): Promise<Map<number, string[]>> {
    const files = new Map<number, string[]>()
    for (const { data } of this.#victims) {
      const folder = join(data, 'streams', stream)
      const names = new Set(await filesOf(folder))
      for (const name of names) {
        const number = Number.parseInt(name, 10)
        if (isSealedFile(name, names) && number < below) {
          files.set(number, [...files.get(number) ?? [], join(folder, name)])
        }
      }
    }

    return files
  }

  #nameOf (peerId: string): string {
    return this.#victims.find(victim => victim.peerId === peerId)?.name ?? 'a node'
  }
}

function openShards (reports: readonly NodeReport[]): Array<ShardStatus & { readonly peerId: string }> {
  return reports.flatMap(({ peerId, status }) =>
    status?.shards.filter(({ state }) => state === 'opened').map(shard => ({ ...shard, peerId })) ?? []
  )
}

/** What is known of the newest segment. */
function newest (shards: readonly ShardStatus[]): { number: number, epoch: number } {
  const number = Math.max(-1, ...shards.map(shard => shard.number))

  return { number, epoch: Math.max(0, ...shards.filter(shard => shard.number === number).map(shard => shard.epoch)) }
}

async function filesOf (folder: string): Promise<string[]> {
  return await readdir(folder).catch(orIfMissing<string[]>([]))
}
