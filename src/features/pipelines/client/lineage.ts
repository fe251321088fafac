import {
  BlockCursor,
  bytesEqual,
  pipelineProducerId,
  pipelineProducerName,
  recoveryThatLost
} from '../../../chain/index.js'
import { BrokenChainError, TrimmedError } from '../../../base/errors.js'
import { VerifiedBatch } from '../../../client/read/stream-record.js'
import { copiedRecord } from '../../../client/write/copied-record.js'
import type { Height, Sequence } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { Partition } from '../../../client/partition.js'

export interface LineageOptions {
  readonly source: Partition
  readonly target: Partition
  readonly name: string
  /**
   * Returns what this partition of the target should have for a source block. If this function is given, the check also
   * compares the target's data with its results, and verifies that no result is missing in the target.
   */
  readonly made?: ((block: StreamRecord) => Promise<Uint8Array | undefined>) | undefined
  /** height in the source where the pipeline began */
  readonly begun: Height
  /** height in the source below which all blocks are done, according to the last checkpoint */
  readonly upTo: Height
  readonly signal?: AbortSignal
}

export interface LineageReport {
  /** number of verified records of the target, each created from one record of the source */
  readonly records: number
  /** number of the source's records without a result in the target */
  readonly leftOut: number
  /** number of the target's records whose source records were trimmed or compacted since */
  readonly notCheckable: number
  /** number of the target's records whose source records a recovery has cut off since */
  readonly ofLostRecords: number
  /** number of the target's records whose data, or that of their source records, was erased since */
  readonly erased: number
  /** true if `map` was called again for each record, and returned the same results */
  readonly isMapChecked: boolean
}

/**
 * Verifies that the pipeline created each of its blocks in the target from one block of the source, in order and
 * without duplicates. Verifies both chains as well.
 *
 * @throws {BrokenChainError} naming the first invalid block of the target
 */
export async function checkLineage (
  { source, target, name, made, begun, upTo, signal }: LineageOptions
): Promise<LineageReport> {
  const producer = pipelineProducerId(pipelineProducerName(name, source.id))
  const originals = new Originals(source, Math.max(begun, await firstUncompacted(source, signal)), signal)
  const recoveries = await source.recoveries({ signal })
  let blocks = 0
  let leftOut = 0
  let notCheckable = 0
  let ofLostRecords = 0
  let erased = 0
  /**
   * True if the source's blocks can be checked for omissions from here on. If the target was trimmed or compacted, this
   * is false until the pipeline's first remaining block in the target is reached. The results of the source blocks
   * before that block's origin may have been removed from the target.
   */
  let isWhole = await firstUncompacted(target, signal) === 0
  let last: Sequence = 0
  let at: Height = 0

  /**
   * Skips the source's blocks below `height`, and counts them as left out, because the target has no results for them.
   */
  const passUpTo = async (height: Height): Promise<void> => {
    for (let block = await originals.peek(); block != null && block.height < height; block = await originals.peek()) {
      if (isWhole && made != null && !block.isErased && await made(block) != null) {
        throw new BrokenChainError(`pipeline ${name} left out record ${block.token}, which something is made of`, at)
      }
      leftOut += isWhole ? 1 : 0
      originals.take()
    }
    isWhole = true
  }

  try {
    for await (const { frames } of target.frames({ signal })) {
      for (const frame of frames) {
        if (!bytesEqual(frame.producer, producer)) {
          continue
        }
        for (const cursor = new BlockCursor(frame); cursor.next();) {
          at = cursor.height
          const height = cursor.sequence - 1
          if (cursor.sequence <= last) {
            throw new BrokenChainError(
              `pipeline ${name} has made two records of the one at height ${height}, or not in order`,
              at
            )
          }
          last = cursor.sequence
          if (height < originals.from) {
            notCheckable++
            continue
          }
          if (recoveryThatLost(recoveries, height) != null) {
            ofLostRecords++
            continue
          }
          await passUpTo(height)
          const block = await originals.peek()
          if (block?.height !== height) {
            throw new BrokenChainError(
              `pipeline ${name} wrote it for height ${height}, where the source has no record`,
              at
            )
          }
          const isErased = block.isErased || cursor.isErased
          erased += isErased ? 1 : 0
          if (made != null && !isErased) {
            checkMade(await made(block), cursor, block, { name, target })
          }
          originals.take()
          blocks++
        }
      }
    }
    await passUpTo(upTo)
  } finally {
    await originals.end()
  }

  return { records: blocks, leftOut, notCheckable, ofLostRecords, erased, isMapChecked: made != null }
}

/** @throws {BrokenChainError} unless the target's block at the cursor has the data that the map returns for `block` */
function checkMade (
  made: Uint8Array | undefined,
  cursor: BlockCursor,
  block: StreamRecord,
  { name, target }: Pick<LineageOptions, 'name' | 'target'>
): void {
  // The pipeline may have signed its result.
  const comparable = (data: Uint8Array): Uint8Array => target.settings.content === 'records' ? copiedRecord(data) : data
  if (made == null || !bytesEqual(comparable(made), comparable(cursor.data))) {
    throw new BrokenChainError(`pipeline ${name} has made something else of record ${block.token}`, cursor.height)
  }
}

export async function firstKept (source: Partition, signal: AbortSignal | undefined): Promise<Height> {
  const blocks = source.stream({ from: 0, limit: 1, signal })
  try {
    await blocks.next()
    return 0
  } catch (err) {
    if (err instanceof TrimmedError) {
      return err.height
    }
    throw err
  } finally {
    await blocks.return()
  }
}

/** Returns the height from which a stream still has all its blocks, because none was trimmed or compacted. */
async function firstUncompacted (stream: Partition, signal: AbortSignal | undefined): Promise<Height> {
  return await horizonOf(stream, signal) || await firstKept(stream, signal)
}

/** Returns the height below which a stream is compacted; 0 if it isn't. */
export async function horizonOf (stream: Partition, signal: AbortSignal | undefined): Promise<Height> {
  return (stream.settings.content === 'records' ? await stream.compaction({ signal }) : undefined)?.horizon ?? 0
}

/** Iterates over the source's data blocks, including erased ones. */
class Originals {
  readonly from: Height
  readonly #blocks: AsyncGenerator<StreamRecord, void, undefined>
  #next: StreamRecord | undefined

  constructor (source: Partition, from: Height, signal: AbortSignal | undefined) {
    this.from = from
    this.#blocks = blocksOf(source.frames({ from, signal }))
  }

  async peek (): Promise<StreamRecord | undefined> {
    if (this.#next == null) {
      const { value } = await this.#blocks.next()
      this.#next = value ?? undefined
    }

    return this.#next
  }

  take (): void {
    this.#next = undefined
  }

  async end (): Promise<void> {
    await this.#blocks.return()
  }
}

async function* blocksOf (batches: AsyncIterable<VerifiedBatch>): AsyncGenerator<StreamRecord, void, undefined> {
  for await (const batch of batches) {
    yield* new VerifiedBatch({ ...batch, withErased: true }).records()
  }
}
