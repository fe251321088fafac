import { CompactionError } from '../../../../base/errors.js'
import {
  BlockKind,
  bytesEqual,
  decodeCompanionBlock,
  decodeDescriptor,
  hashToId,
  idToHash
} from '../../../../chain/index.js'
import { audit } from '../../rules/audit.js'
import { Marks } from '../../rules/marks.js'
import { checkCompactable } from '../table-rules.js'
import type { Clock } from '../../../../base/clock.js'
import type { CompactionPlan, DescribedSegment, Frame, GenerationManifest, Height } from '../../../../chain/index.js'
import type { Partition } from '../../../../client/partition.js'
import type { Audit } from '../../rules/audit.js'
import type { CompactionInput } from '../../rules/marks.js'

/**
 * A compaction works for this long, in ms, and then pauses for as long. So it takes at most half of the thread's time.
 */
const SLICE_MS = 5
/**
 * The longest pause between two slices of work, in ms. A slice that took longer than this has mostly waited for I/O, so
 * a longer pause isn't needed.
 */
const PAUSE_MS_MAX = 20

/** A plan, which begins a compaction's survivors in the companion, or the manifest that ends them, with its height. */
export interface CompanionEntry {
  readonly height: Height
  readonly hash: Uint8Array
  readonly plan?: CompactionPlan
  readonly manifest?: GenerationManifest
}

/**
 * Returns the plan or the manifest at a height of a companion; undefined if there is no block, or another kind of
 * block.
 */
export async function entryAt (
  companion: Partition,
  height: Height,
  signal: AbortSignal
): Promise<CompanionEntry | undefined> {
  for await (const batch of companion.frames({ from: height, until: height + 1, fresh: true, signal })) {
    const [block] = batch.records()
    if (block?.sequence === 0) {
      const entry = { height, hash: Uint8Array.from(block.hash), ...decodeCompanionBlock(block.data, height) }
      // A plan only counts if it begins a segment, because trims of the companion only spare the plans that begin a
      // segment.
      return entry.plan == null || decodeDescriptor(batch.descriptorBytes!).baseHeight === height ? entry : undefined
    }
  }

  return undefined
}

/**
 * The work that the master and the voters of a compaction both do: finding the survivors in the stream, and comparing
 * them with the companion.
 */
export class CompactionJob {
  readonly #node: { readonly self: string, readonly clock: Clock }
  readonly #source: Partition
  readonly #base: DescribedSegment
  readonly #signal: AbortSignal
  #sliceMs: number

  /** @param base - a proven segment of the stream to compact. The plan must match this segment's descriptor */
  constructor (
    node: { readonly self: string, readonly clock: Clock },
    source: Partition,
    base: DescribedSegment,
    signal: AbortSignal
  ) {
    this.#node = node
    this.#source = source
    this.#base = base
    this.#signal = signal
    this.#sliceMs = node.clock.nowMs()
  }

  /**
   * Finds the records that survive a plan.
   *
   * @throws {CompactionError} if the plan's horizon isn't the start of a segment of the stream
   * @throws {InvalidArgumentError} if a record below the horizon isn't erasable
   */
  async mark (plan: CompactionPlan): Promise<Marks> {
    const { descriptor: { firstKept, compacted, number } } = this.#base
    const { horizon } = plan
    const isInRange = horizon.number >= Math.max(1, firstKept?.number ?? 0) && horizon.number <= number
    const proven = isInRange ? await this.#source.provenSegment(this.#signal, horizon.number) : undefined
    if (proven?.segment !== horizon.id || proven.descriptor.baseHeight !== horizon.height) {
      throw new CompactionError(`the plan's horizon at height ${horizon.height} is not a segment of the stream`)
    }
    await checkCompactable(this.#source, this.#base.descriptor, horizon.number, this.#signal)
    const generation = compacted == null ? undefined : this.#source.generationOf(this.#base)
    const input: CompactionInput = {
      generation: () => this.#framesOf(generation?.parts(0, Infinity, this.#signal) ?? []),
      dirty: () => this.#dirty(firstKept?.height ?? 0, plan)
    }

    return await Marks.of(input, plan)
  }

  /**
   * Compares the companion's blocks after a plan with the marked survivors.
   *
   * @throws {CompactionError} if they differ
   */
  async audit (marks: Marks, companion: Partition, { height, hash }: CompanionEntry, until: Height): Promise<Audit> {
    const batches = companion.frames({
      from: height + 1,
      until,
      fresh: true,
      node: this.#node.self,
      signal: this.#signal
    })

    return await audit(marks, hash, this.#linked(this.#framesOf(batches), { end: height + 1, lastHash: hash }, until))
  }

  /** Yields the frames between `before` and the height `until`, and checks that each frame continues the hash chain. */
  async *#linked (
    frames: AsyncIterable<Frame>,
    before: Pick<Frame, 'end' | 'lastHash'>,
    until: Height
  ): AsyncGenerator<Frame, void, undefined> {
    let last = before
    for await (const frame of frames) {
      if (frame.end > last.end && frame.height < until) {
        if (!bytesEqual(frame.prevHash, last.lastHash)) {
          throw new CompactionError(`the companion's chain is broken at height ${frame.height}`)
        }
        last = frame
        yield frame
      }
    }
  }

  async *#framesOf (
    groups: AsyncIterable<{ readonly frames: readonly Frame[] }> | readonly never[]
  ): AsyncGenerator<Frame, void, undefined> {
    for await (const { frames } of groups) {
      yield* frames
      await this.#pace()
    }
  }

  async *#dirty (
    from: Height,
    { horizon }: CompactionPlan
  ): AsyncGenerator<{ frame: Frame, segment: Uint8Array }, void, undefined> {
    if (from === horizon.height) {
      return
    }
    let last: Frame | undefined
    const range = { from, until: horizon.height, node: this.#node.self, signal: this.#signal }
    for await (const batch of this.#source.frames(range)) {
      const segment = idToHash(batch.segment)
      for (
        const frame of batch.frames.filter(({ height }) => height >= (last?.end ?? from) && height < horizon.height)
      ) {
        last = frame
        if (frame.kind === BlockKind.data) {
          yield { frame, segment }
        }
      }
      await this.#pace()
    }
    if (last == null || hashToId(last.lastHash) !== horizon.id) {
      throw new CompactionError(`the stream could not be read up to the horizon at height ${horizon.height}`)
    }
  }

  async #pace (): Promise<void> {
    const { clock } = this.#node
    const workedMs = clock.nowMs() - this.#sliceMs
    if (workedMs >= SLICE_MS) {
      await clock.delay(Math.min(PAUSE_MS_MAX, Math.floor(workedMs)), this.#signal)
      this.#sliceMs = clock.nowMs()
    }
  }
}
