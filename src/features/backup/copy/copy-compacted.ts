/**
 * Copies a compacted stream together with its generation: the records that its last compaction has kept. They are in a
 * separate stream, the companion, and the compacted stream's last descriptor in the run names them.
 */
import { systemClock } from '../../../base/clock.js'
import { StreamLockedError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { toHex } from '../../../chain/index.js'
import { hasGeneration } from '../sources/backed-up-survivors.js'
import { holdCompaction } from '../../tables/client/compaction.js'
import type { Compacted, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamEnd } from './stream-cut.js'
import type { BackedUpStream } from '../folder/manifest.js'

/** how often the request that keeps a master from compacting a stream (a hold) is renewed, in ms */
const RENEW_MS = 60_000
const HOLDS_AT_ONCE = 16

export interface CopySteps {
  cut(stream: StreamId): Promise<StreamEnd>
  copy(end: StreamEnd): Promise<BackedUpStream>
}

/**
 * Asks masters not to compact their streams until `close` is called. Such a request is called a hold. A hold is lost if
 * the stream gets another master.
 */
export class CompactionHolds {
  readonly #signal: AbortSignal
  readonly #held = new Map<StreamId, Partition>()
  readonly #stopRenewing = systemClock.every(RENEW_MS, () => {
    void this.#setAll(false)
  })

  constructor (signal: AbortSignal) {
    this.#signal = signal
  }

  async add (stream: Partition): Promise<void> {
    try {
      await holdCompaction(stream, false, this.#signal)
      this.#held.set(stream.id, stream)
    } catch (err) {
      if (!(err instanceof StreamLockedError)) {
        throw err
      }
    }
  }

  async close (): Promise<void> {
    this.#stopRenewing()
    await this.#setAll(true)
  }

  async #setAll (release: boolean): Promise<void> {
    await inParallel([...this.#held.values()], HOLDS_AT_ONCE, async stream => {
      await holdCompaction(stream, release, this.#signal)
        .catch(() => {/* the copy detects a compaction, and a hold expires automatically */})
    })
  }
}

/**
 * Copies a stream and, if it is compacted, its companion, which has the records that the compaction has kept. Returns
 * undefined if the stream was compacted again after its descriptor was proven, or if the companion lacks some of these
 * records.
 */
export async function copyWithCompanion (
  end: StreamEnd,
  steps: CopySteps,
  signal: AbortSignal
): Promise<BackedUpStream[] | undefined> {
  const { stream, descriptor: { compacted, settings: { content } } } = end
  const isCurrent = async (): Promise<boolean> =>
    content !== 'records' || idOf((await stream.provenDescriptor(signal)).compacted) === idOf(compacted)
  const copies = [await steps.copy(end)]
  if (compacted != null && await isCurrent()) {
    copies.push(await steps.copy(await steps.cut(compacted.companion)))
  }

  return await isCurrent() && (compacted == null || hasGeneration(copies[1], compacted)) ? copies : undefined
}

function idOf (compacted: Compacted | undefined): string {
  return compacted == null ? '' : toHex(compacted.manifestHash)
}
