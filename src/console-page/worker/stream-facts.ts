/** Reads what the reports of nodes don't say about a stream: its size, its settings, and whether it is locked. */
import { systemClock } from '../../base/clock.js'
import { readEach } from './read-each.js'
import type { Client } from '../../api/client.js'
import type { StreamFacts, StreamRow } from './overview.js'

/** how long to wait before reading a locked or unreadable stream again, in ms */
const AGAIN_MS = 15_000
/** the maximum number of streams whose facts one call of `read` reads */
const STREAMS_AT_ONCE = 64

/**
 * Reads the facts of an open stream (its size, its settings, and whether it is locked) once per segment. That is
 * enough, because every change of settings, trim or compaction begins a new segment.
 */
export class FactReader {
  readonly #client: Client
  /** by the stream's id: the number of the segment that was open when its facts were read, and when that was */
  readonly #known = new Map<string, { readonly number: number | undefined, readonly atMs: number }>()

  constructor (client: Client) {
    this.#client = client
  }

  /**
   * Reads the facts of those streams whose facts may have changed. One call covers at most `STREAMS_AT_ONCE` streams.
   */
  async read (streams: readonly StreamRow[], signal: AbortSignal): Promise<readonly StreamFacts[]> {
    const atMs = systemClock.nowMs()
    const ageOf = ({ id }: StreamRow): number => atMs - (this.#known.get(id)?.atMs ?? -AGAIN_MS)
    const due = streams.filter(row =>
      (row.open != null && row.open.number === this.#known.get(row.id)?.number)
        ? false
        : this.#known.get(row.id)?.number != null || ageOf(row) >= AGAIN_MS
    ).sort((a, b) => ageOf(b) - ageOf(a)).slice(0, STREAMS_AT_ONCE)
    const { rows } = await readEach(due, signal, async (row, signal) => [await this.#factsOf(row, signal)])
    if (signal.aborted) {
      return rows // the page doesn't get the result of an aborted call, so these facts must be read again
    }
    for (const { id } of due) {
      this.#known.set(id, { number: rows.find(facts => facts.id === id)?.open?.number, atMs })
    }

    return rows
  }

  async #factsOf ({ id, open }: StreamRow, signal: AbortSignal): Promise<StreamFacts> {
    const stream = await this.#client.openPartition(id, { signal })
    const info = open == null ? await stream.info({ last: 1, signal }) : undefined
    const last = info?.locked === true ? info.segments.at(-1) : undefined

    return {
      id,
      open,
      // In a stream's first segment, the end that the nodes have reported already gives the stream's size. That saves a
      // request, which matters with thousands of small streams.
      ...open?.number === 0 ? { entries: open.end, bytes: open.bytes } : await stream.size(signal, open),
      settings: open == null || open.number === 0
        ? stream.settings
        : (await stream.provenSegment(signal, open.number)).descriptor.settings,
      recoveries: open?.number === 0 ? [] : await stream.recoveries({ signal }),
      locked: last && {
        end: await stream.heightOf('end', { signal }),
        nodes: last.shards.map(({ peerId }) => peerId),
        isArchived: last.archived === true
      }
    }
  }
}
