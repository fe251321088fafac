/**
 * Copies a group's dead letters to a stream, exactly once, whichever members do it and however often.
 *
 * A copy is written like a pipeline's: by a producer that is named after the group and its stream, with the block's
 * height in that stream plus one as its sequence. A producer's sequences only increase, but dead letters come in any
 * order, so there is a series of such producers. Each dead letter belongs to the first one whose last sequence is below
 * its own when it is written. The target's master decides that, so all members get the same result: a producer that has
 * passed a sequence never accepts it again, and answers whether it has written the same data with it.
 */
import { LARGE_BLOCK_BYTES_MAX, pipelineProducerId, pipelineProducerName, wholeNameOf } from '../../../chain/index.js'
import { AnySignal } from '../../../base/abort.js'
import { warn } from '../../../base/warn.js'
import {
  CompactedError,
  InvalidArgumentError,
  LostBlocksError,
  ProducerForgottenError,
  SequenceGapError,
  SequenceTakenError,
  TrimmedError
} from '../../../base/errors.js'
import { runsOf } from '../../../chain/heights.js'
import { splitAtGaps } from '../rules/nearby.js'
import { producerNameInSeries } from '../../pipelines/client/derived.js'
import { ErasureForwarder } from '../../pipelines/client/erasure-forwarder.js'
import { recordOrigin, openOrCreate, openPipelineStream } from '../../pipelines/client/own-stream.js'
import { bytesFor } from '../../../client/write/block-data.js'
import { DEADLINE_MS } from '../../../client/write/write-options.js'
import { blockBytesMaxOf } from '../../../client/write/frame-size.js'
import { lastSequenceOf, SequenceWriter } from '../../../client/write/sequence-writer.js'
import type { Height, Sequence } from '../../../chain/index.js'
import type { DeadLetter } from '../protocol/service.js'
import type { ResolvedClientOptions } from '../../../client/options.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { AppendContext } from '../../../client/write/append-queue.js'
import type { Producer } from '../../../client/write/sequence-writer.js'
import type { Partition, StreamsOfCluster } from '../../../client/partition.js'

const LOOK_EVERY_MS = 2_000
/**
 * delay for a dead letter that the group may deliver once more: in a stream with few blocks it may take long until
 * another block succeeds
 */
const UNCERTAIN_MS = 30_000
/** A batch of copies is written once it has so many bytes. */
const BATCH_BYTES = 4 * 1024 * 1024

interface LetterWithBlock {
  readonly letter: DeadLetter
  readonly block?: StreamBlock
}

/** A dead letter in the form in which it is written to the target. */
interface LetterCopy {
  readonly letter: DeadLetter
  readonly sequence: Sequence
  readonly data: Uint8Array
}

export interface DeadLettersOptions {
  readonly group: string
  readonly source: Partition
  /** name of the target stream */
  readonly target: string
  readonly streams: StreamsOfCluster
  readonly context: AppendContext & { readonly options: Pick<ResolvedClientOptions, 'clock' | 'backoff'> }
  readonly list: (signal: AbortSignal) => Promise<readonly DeadLetter[]>
  /** Lets the group delete these dead letters. */
  readonly settle: (heights: readonly Height[], signal: AbortSignal) => Promise<void>
}

export class DeadLetters {
  readonly #options: DeadLettersOptions
  readonly #target: Partition
  readonly #name: string
  /** when this client first saw each uncertain dead letter, by height */
  #uncertainSince: ReadonlyMap<Height, number> = new Map()
  /** aborts when the next round of copying should begin without a pause */
  #woken = new AbortController()

  private constructor (options: DeadLettersOptions, target: Partition, name: string) {
    this.#options = options
    this.#target = target
    this.#name = name
  }

  /**
   * Opens the target stream, and creates it if it doesn't exist.
   *
   * @throws {NotAllowedError} if the client may not create it or append to it
   * @throws {InvalidArgumentError} if it can't hold the source's blocks
   */
  static async open (options: DeadLettersOptions, signal: AbortSignal): Promise<DeadLetters> {
    const { source, group, streams } = options
    const target = await openTarget(options, signal)
    if (target.id === source.id || wholeNameOf(target.settings) === wholeNameOf(source.settings)) {
      throw new InvalidArgumentError(
        `deadLetters: ${target.name} is the stream that group ${group} reads. Use another stream`
      )
    }
    if (source.settings.content === 'records' && target.settings.content !== 'records') {
      throw new InvalidArgumentError(
        `deadLetters: ${target.name} is a stream of bytes, and ${source.name} one of records. Use a stream of records, or one that does not exist yet`
      )
    }
    const name = `${source.name}.${group}`
    await recordOrigin(
      await openPipelineStream({ target, name, streams }, signal),
      source.id,
      target.id,
      options.context.connector.signer,
      signal
    )

    return new DeadLetters(options, target, name)
  }

  /** Copies new dead letters, and forwards the source's erasures to their copies, until the signal aborts. */
  async run (signal: AbortSignal): Promise<void> {
    const { source, list, context: { options: { clock } } } = this.#options
    const erasures = new ErasureForwarder({
      source,
      targets: [this.#target],
      name: this.#name,
      // the group keeps a dead letter until its copy is written
      unwritten: async signal => runsOf((await list(signal)).map(({ height }) => height).sort((a, b) => a - b)),
      clock
    })
    await Promise.all([this.#keepCopying(signal), erasures.run(signal)])
  }

  /** Starts the next round of copying immediately. */
  readonly wake = (): void => {
    this.#woken.abort()
  }

  /** Copies dead letters as they come. Those that can't be copied stay in the group, and are retried. */
  async #keepCopying (signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.context.options
    for (let hasWarned = false; !signal.aborted;) {
      this.#woken = new AbortController()
      await this.copyAll(signal).catch((err: unknown) => {
        if (!hasWarned && !signal.aborted) {
          hasWarned = true
          const { group } = this.#options
          warn(
            `could not copy dead letters of group ${group} to ${this.#target.name}, will retry: ${
              (err as Error).message
            }`,
            'CATENARY_DEAD_LETTERS_FAILED'
          )
        }
      })
      const either = new AnySignal(signal, this.#woken.signal)
      await clock.delay(LOOK_EVERY_MS, either.signal)
      either.release()
    }
  }

  /**
   * Resolves once all dead letters that the group has now are in the stream, except those that it may deliver once
   * more.
   */
  async copyAll (signal: AbortSignal): Promise<void> {
    const failures: unknown[] = []
    // in the order of their heights, one producer accepts all of them
    let left = this.#certain(await this.#options.list(signal)).sort((a, b) => a.height - b.height)
    for (let row = 0; left.length > 0; row++) {
      const producerName = producerNameInSeries(pipelineProducerName(this.#name, this.#options.source.id), row)
      // many other producers may have written since an earlier member made a copy that it couldn't report
      const producer = {
        producerName,
        producer: pipelineProducerId(producerName),
        deadlineMs: DEADLINE_MS,
        isSearched: true
      }
      const refused: DeadLetter[] = []
      // the blocks are read again for each producer, because their data may have been erased meanwhile
      for await (const batch of this.#batchesOf(left, failures, signal)) {
        refused.push(...await this.#copyBatch(producer, batch, failures, signal))
      }
      left = refused
    }
    if (failures.length > 0) {
      throw failures[0]
    }
  }

  #certain (letters: readonly DeadLetter[]): DeadLetter[] {
    const nowMs = this.#options.context.options.clock.nowMs()
    const since = new Map(
      letters.filter(({ isUncertain }) => isUncertain).map((
        { height }
      ) => [height, this.#uncertainSince.get(height) ?? nowMs])
    )
    this.#uncertainSince = since

    return letters.filter(({ height }) => nowMs - (since.get(height) ?? -Infinity) >= UNCERTAIN_MS)
  }

  /** Yields the copies of dead letters in batches. A letter that can't be read is left out, and adds a failure. */
  async *#batchesOf (
    letters: readonly DeadLetter[],
    failures: unknown[],
    signal: AbortSignal
  ): AsyncGenerator<LetterCopy[], void, undefined> {
    let batch: LetterCopy[] = []
    let bytes = 0
    for await (const { letter, block } of this.#withBlocks(letters, failures, signal)) {
      try {
        const data = await this.#dataOf(letter, block, signal)
        batch.push({ letter, sequence: letter.height + 1, data })
        bytes += data.length
      } catch (err) {
        failures.push(err)
      }
      if (bytes >= BATCH_BYTES) {
        yield batch
        batch = []
        bytes = 0
      }
    }
    if (batch.length > 0) {
      yield batch
    }
  }

  /**
   * Writes a batch as one producer, and removes its dead letters from the group. Returns the dead letters that belong
   * to a later producer of the series.
   */
  async #copyBatch (
    producer: Producer,
    batch: readonly LetterCopy[],
    failures: unknown[],
    signal: AbortSignal
  ): Promise<DeadLetter[]> {
    const last = await lastSequenceOf(this.#target, producer, signal)
    const ahead = batch.filter(({ sequence }) => sequence > last)
    // another member may be writing too, or the target may reject one copy: then each copy is tried separately
    const isWritten = await this.#write(producer, ahead, last, signal).then(() => true, () => false)
    const written = isWritten ? ahead : []
    const separate = isWritten ? batch.filter(({ sequence }) => sequence <= last) : batch
    const refused: DeadLetter[] = []
    for (const copy of separate) {
      signal.throwIfAborted()
      try {
        if (await this.#writeOne(producer, copy, signal)) {
          written.push(copy)
        } else {
          refused.push(copy.letter)
        }
      } catch (err) {
        failures.push(err) // a dead letter that can't be copied doesn't hold up the others
      }
    }
    if (written.length > 0) {
      await this.#options.settle(written.map(({ letter }) => letter.height), signal)
    }

    return refused
  }

  /** Returns false if the producer has passed the copy's sequence, and the target doesn't have this copy from it. */
  async #writeOne (producer: Producer, copy: LetterCopy, signal: AbortSignal): Promise<boolean> {
    let { isSearched } = producer
    for (let follows = 0;;) {
      try {
        await this.#write({ ...producer, isSearched }, [copy], follows, signal)
        return true
      } catch (err) {
        if (err instanceof SequenceTakenError || err instanceof TrimmedError) {
          return false
        }
        if (err instanceof SequenceGapError) {
          follows = err.expected - 1
        } else if (err instanceof ProducerForgottenError) {
          // Any earlier copy is in a trimmed part of the target, or too far back to be found.
          isSearched = false
          follows = 0
        } else {
          throw err
        }
      }
    }
  }

  /** Appends copies after the sequence `follows`. The master compares those whose sequences the producer has passed. */
  async #write (
    producer: Producer,
    copies: readonly LetterCopy[],
    follows: Sequence,
    signal: AbortSignal
  ): Promise<void> {
    const writer = new SequenceWriter(this.#target, producer, { follows, last: 0 })
    try {
      for (const { data, sequence } of copies) {
        writer.write(data, sequence)
      }
      await writer.drained(0, signal)
    } finally {
      writer.close()
    }
  }

  /** Encodes a copy. The result depends only on the dead letter, so that a repeat is recognized. */
  async #dataOf (letter: DeadLetter, block: StreamBlock | undefined, signal: AbortSignal): Promise<Uint8Array> {
    const { source, group } = this.#options
    if (this.#target.settings.content !== 'records') {
      return block?.data ?? new Uint8Array()
    }
    const record = source.settings.content === 'records' ? block?.record() : undefined
    const { height, deliveries, reason, timestamp } = letter
    const origin = {
      stream: source.name,
      token: letter.token === '' ? block?.token ?? '' : letter.token,
      height,
      group,
      deliveries,
      ...block == null ? {} : { reason }, // the block may have been erased since its reason was listed
      time: new Date(Math.floor(timestamp / 1000)).toISOString()
    }

    const added = Object.entries(origin).map(([name, value]) => ({
      name: `catenary-${name}`,
      value: String(value).toWellFormed()
    }))
    const headers = [...record?.headers ?? [], ...added]
    const toBytes = bytesFor('records')
    const data = toBytes({ key: record?.key, headers, value: record == null ? block?.data : record.value })

    if (data.length > LARGE_BLOCK_BYTES_MAX) {
      return toBytes({ headers: added }) // no stream accepts it: the token leads to the original
    }
    const fits = (): boolean => data.length <= blockBytesMaxOf(this.#target.settings)
    if (!fits()) {
      await this.#target.info({ signal }) // its limit may have been raised
    }
    if (!fits()) {
      throw new InvalidArgumentError(
        `The copy of height ${height} has ${data.length} bytes, more than ${this.#target.name} accepts. Raise that stream's blockBytesMax`
      )
    }

    return data
  }

  /**
   * Yields dead letters with their blocks, which are found by height because the coordinator may have failed to read a
   * token. A letter has no block if that no longer exists. Letters that can't be read now are left out.
   */
  async *#withBlocks (
    letters: readonly DeadLetter[],
    failures: unknown[],
    signal: AbortSignal
  ): AsyncGenerator<LetterWithBlock, void, undefined> {
    for (const left of splitAtGaps(letters)) {
      while (left.length > 0) {
        try {
          yield* this.#takeWithBlocks(left, signal)
        } catch (err) {
          signal.throwIfAborted()
          if (!(err instanceof TrimmedError || err instanceof LostBlocksError || err instanceof CompactedError)) {
            failures.push(err)
            break
          }
          yield* left.splice(0, 1).map(letter => ({ letter }))
        }
      }
    }
  }

  /** Reads the blocks of nearby dead letters with one request, and removes each letter that it yields from the list. */
  async *#takeWithBlocks (left: DeadLetter[], signal: AbortSignal): AsyncGenerator<LetterWithBlock, void, undefined> {
    for await (const batch of this.#options.source.decided(left[0]!.height, left.at(-1)!.height + 1, signal)) {
      for (const block of batch.blocks()) {
        while (left.length > 0 && left[0]!.height <= block.height) {
          const letter = left.shift()!
          yield letter.height === block.height && !block.isErased ? { letter, block } : { letter }
        }
      }
    }
    yield* left.splice(0).map(letter => ({ letter }))
  }
}

async function openTarget ({ target, source, streams }: DeadLettersOptions, signal: AbortSignal): Promise<Partition> {
  const { replication, writers, readers, admins } = source.settings

  const opened = await openOrCreate(streams, target, {
    content: 'records',
    replication,
    // the highest, so that a copy has space for its headers
    blockBytesMax: LARGE_BLOCK_BYTES_MAX,
    writers,
    readers,
    admins: [...new Set([...admins, streams.peerId])]
  }, signal)
  const { partition, partitions = 1, placedKeys = false } = opened.settings
  if (partitions > 1 && (placedKeys || (opened.name === target && partition == null))) {
    throw new InvalidArgumentError(
      `deadLetters: ${target} has several partitions, and dead letters go to one. Use a stream that does not exist yet, or one without partitions`
    )
  }

  return opened
}
