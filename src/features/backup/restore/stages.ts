/** Orders the streams of a whole cluster, so that a restore first makes those writable that applications wait for. */
import { parentOf } from '../../../chain/index.js'
import type { StreamId } from '../../../chain/index.js'
import type { Manifest } from '../folder/manifest.js'

/** Up to this many streams are restored in one stage, because stages would only save seconds. */
const ONE_STAGE_MAX = 64
/** A stream is in the first stage if it was written at most this long before the run's last write, in ms. */
const BUSY_MS = 10_000
/** the number of further streams that the second stage takes, in the order of their last writes */
const RECENT_STREAMS = 32

interface Staged {
  readonly name: string
  readonly stream: StreamId
  readonly partitionOf: StreamId | undefined
}

/**
 * Divides streams into up to three stages. A partition is always in the same stage as its internal streams.
 *
 * 1. The busy partitions, and the streams of the coordinators of transactions and of Kafka's groups.
 * 2. The other partitions of the busy streams, and some streams that were written before those.
 * 3. All others, the most recently written first.
 */
export function stagesOf<S extends Staged> (all: readonly S[], run: Pick<Manifest, 'moment' | 'streams'>): S[][] {
  const ownerOf = ({ name }: { readonly name: string }): string => parentOf(name) ?? name
  /** for each partition, when it or one of its internal streams was last written */
  const times = new Map<string, number>()
  for (const entry of run.streams) {
    if (entry.writtenAt != null && ownerOf(entry) !== '') {
      // The limit keeps a clock that is ahead from making all other streams look idle.
      const ms = Math.min(Date.parse(entry.writtenAt), Date.parse(run.moment))
      times.set(ownerOf(entry), Math.max(ms, times.get(ownerOf(entry)) ?? 0))
    }
  }
  if (all.length <= ONE_STAGE_MAX || times.size === 0) {
    return [[...all]]
  }
  const timeOf = (stream: S): number => times.get(ownerOf(stream)) ?? 0
  const wholeOf = ({ partitionOf, stream }: S): string => partitionOf ?? stream
  const sorted = all.toSorted((a, b) => timeOf(b) - timeOf(a))
  const busy = sorted.filter(stream => timeOf(stream) >= timeOf(sorted[0]!) - BUSY_MS)
  const wholes = new Set(busy.map(wholeOf))
  // A stream's name leads to its partition 0, so clients need that partition to find the others.
  const first = [...busy, ...sorted.filter(one => wholes.has(one.stream) || ownerOf(one) === '')]
  const second = [
    ...sorted.filter(stream => wholes.has(wholeOf(stream))),
    ...sorted.slice(busy.length, busy.length + RECENT_STREAMS).filter(stream => timeOf(stream) > 0)
  ]
  const owners = [first, second, sorted].map(streams => new Set(streams.map(ownerOf)))
  const stageOf = (stream: S): number => owners.findIndex(names => names.has(ownerOf(stream)))

  return owners.map((_, stage) => sorted.filter(stream => stageOf(stream) === stage)).filter(({ length }) => length > 0)
}
