/**
 * Compares a companion with the survivors of a plan, block by block. The result is the generation that the shards vote
 * for.
 */
import { CompactionError } from '../../../base/errors.js'
import {
  BlockCursor,
  BlockKind,
  bytesEqual,
  isTombstone,
  keyOfRecord,
  MANIFEST_PARTS_MAX,
  Survivor,
  survivorProducerOf
} from '../../../chain/index.js'
import type {
  CheckedGeneration,
  Compacted,
  CompactionPlan,
  Descriptor,
  Frame,
  GenerationManifest,
  Height,
  ManifestPart
} from '../../../chain/index.js'
import type { EncodedSurvivor, Marks } from './marks.js'

/**
 * A generation (the survivors of one compaction) is divided into parts, which its manifest lists. The first parts have
 * at least 1 MiB each. After every `PARTS_OF_ONE_SIZE` parts, this minimum size doubles, up to 16 MiB.
 */
const PARTS_OF_ONE_SIZE = 1024
const PART_BYTES_MIN = 1024 * 1024
const DOUBLINGS_MAX = 4

/** The statistics and the manifest of a generation whose blocks are exactly the survivors of its plan. */
export interface Audit
  extends Pick<Compacted, 'records' | 'bytes' | 'firstTombstone' | 'oldest' | 'start' | 'deletesEnd'>
{
  readonly manifest: GenerationManifest
}

/**
 * Returns the manifest and the figures of a generation. The audit can fail because an erasure has become due meanwhile,
 * since the auditing node can't tell the companion's copy of an erased record from a forged record.
 *
 * @param companion - all frames after the plan
 * @throws {CompactionError} naming the first height that differs
 */
export async function audit (marks: Marks, planHash: Uint8Array, companion: AsyncIterable<Frame>): Promise<Audit> {
  const { producer } = survivorProducerOf(planHash)
  const tally = new Tally()
  const expected = marks.encoded()
  let pending: readonly EncodedSurvivor[] = []
  let at = 0
  /** Returns false if no survivor is left. */
  const refill = async (): Promise<boolean> => {
    while (at === pending.length) {
      const next = await expected.next()
      if (next.done === true) {
        return false
      }
      pending = next.value
      at = 0
    }
    return true
  }

  try {
    for await (const frame of companion) {
      if (frame.kind !== BlockKind.data || !bytesEqual(frame.producer, producer)) {
        continue
      }
      for (const cursor = new BlockCursor(frame); cursor.next(); at++) {
        const height = cursor.sequence - 1
        if ((at === pending.length && !await refill()) || height < pending[at]!.height) {
          throw new CompactionError(`the companion has a record at height ${height}, which doesn't survive`)
        }
        if (height > pending[at]!.height) {
          throw lacks(pending[at]!.height)
        }
        if (!bytesEqual(cursor.data, pending[at]!.bytes)) {
          throw new CompactionError(`the companion's copy of the record at height ${height} differs from it`)
        }
        tally.addSurvivor(new Survivor(cursor.data, height))
      }
      tally.addFrame(frame)
    }
    if (await refill()) {
      throw lacks(pending[at]!.height)
    }
  } finally {
    await expected.return()
  }
  const { parts, ...figures } = tally.result()

  return { ...figures, start: marks.start, deletesEnd: marks.deletesEnd, manifest: { planHash, parts } }
}

function lacks (height: Height): CompactionError {
  return new CompactionError(`the companion lacks the record at height ${height}, which survives`)
}

/** Divides the survivors into parts, and counts them. */
class Tally {
  readonly #parts: ManifestPart[] = []
  #records = 0
  #bytes = 0
  #partBytes = 0
  #oldest: number | undefined
  #firstTombstone: Height | undefined
  #last: Survivor | undefined

  addSurvivor (survivor: Survivor): void {
    this.#last = survivor
    const { data, height } = survivor
    this.#records++
    this.#oldest ??= survivor.timestamp
    this.#firstTombstone ??= isTombstone(data) && keyOfRecord(data) != null ? height : undefined
  }

  /** Adds a frame of the companion. Call this after `addSurvivor` for all survivors in the frame. */
  addFrame ({ length, end, lastHash }: Frame): void {
    const { height: lastHeight, timestamp: lastTime } = this.#last!
    const index = this.#parts.length - Number(this.#partBytes > 0)
    if (index >= MANIFEST_PARTS_MAX) {
      throw new CompactionError(`the survivors take more than ${this.#bytes} bytes. Use a stream with more partitions`)
    }
    this.#parts[index] = { lastHeight, lastTime, end, hash: Uint8Array.from(lastHash) }
    this.#bytes += length
    this.#partBytes += length
    if (this.#partBytes >= PART_BYTES_MIN * 2 ** Math.min(DOUBLINGS_MAX, Math.floor(index / PARTS_OF_ONE_SIZE))) {
      this.#partBytes = 0
    }
  }

  result (): Pick<Audit, 'records' | 'bytes' | 'firstTombstone' | 'oldest'> & { readonly parts: ManifestPart[] } {
    const firstTombstone = this.#firstTombstone === this.#last?.height ? undefined : this.#firstTombstone

    return { parts: this.#parts, records: this.#records, bytes: this.#bytes, oldest: this.#oldest, firstTombstone }
  }
}

/**
 * Builds the description of a generation from the result of its audit. The first argument is a descriptor of the
 * compacted stream that the plan was made for.
 */
export function generationOf (
  { compacted: before, firstKept }: Descriptor,
  plan: CompactionPlan,
  { manifest: { planHash }, start, deletesEnd, ...figures }: Audit,
  place: Pick<Compacted, 'companion' | 'planHeight' | 'manifestHeight' | 'manifestHash'>
): CheckedGeneration {
  const horizon = firstKept?.height ?? 0
  // A tombstone's age counts from the compaction that first saw it. `agedSince` is the time of that compaction for the
  // tombstones below `agedBelow`, and is kept until those tombstones are dropped. If each compaction replaced that time
  // with its own, frequent compactions would keep all tombstones forever.
  const aged = before != null && before.agedBelow > plan.dropBelow
    ? { agedBelow: before.agedBelow, agedSince: before.agedSince }
    : { agedBelow: before == null ? 0 : horizon, agedSince: before?.time ?? 0 }

  return {
    horizon: plan.horizon,
    compacted: {
      ...place,
      planHash,
      ...figures,
      ...aged,
      start: Math.max(start, before?.start ?? horizon),
      deletesEnd: Math.max(deletesEnd, before?.deletesEnd ?? 0)
    }
  }
}
