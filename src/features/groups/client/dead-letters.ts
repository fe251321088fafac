/**
 * Copies a group's dead letters to a target stream. Each is written exactly once, even if several members copy at the
 * same time, or crash and repeat the work.
 *
 * Copies are written like the output of a pipeline. Their producer is named after the group and its source, and a
 * copy's sequence is the block's height in the source plus one, so the target rejects duplicates. However, a producer's
 * sequences must increase, and blocks become dead letters in any order. There is therefore a series of producers, and a
 * dead letter is written by the first producer whose last sequence is still below the letter's.
 *
 * For example, after the first producer has copied height 9, the dead letter at height 4 goes to the second producer.
 * All members come to the same result, because the target's master decides: it never accepts a sequence that a producer
 * has passed, and it reports whether that producer has written the same data with that sequence.
 */
import {
  bytesEqual,
  equalUnsigned,
  LARGE_BLOCK_BYTES_MAX,
  pipelineProducerId,
  pipelineProducerName,
  RECORD_SIGNATURE_BYTES,
  wholeNameOf
} from '../../../chain/index.js'
import { PRODUCERS_AHEAD } from '../../../chain/producer.js'
import PQueue from 'p-queue'
import { Cancellation, unlessAborted } from '../../../base/abort.js'
import { warn } from '../../../base/warn.js'
import {
  CompactedError,
  ErasedError,
  InvalidArgumentError,
  LostRecordsError,
  ProducerForgottenError,
  SequenceGapError,
  SequenceTakenError,
  StaleCopyError,
  TrimmedError
} from '../../../base/errors.js'
import { splitAtGaps } from '../rules/nearby.js'
import { addCopier } from '../../pipelines/client/add-copier.js'
import { producerNameInSeries } from '../../pipelines/client/derived.js'
import { recordOrigin, openOrCreate, openPipelineStream } from '../../pipelines/client/own-stream.js'
import { bytesFor } from '../../../client/write/record-input.js'
import { copiedHeaders } from '../../../client/write/copied-record.js'
import { DEADLINE_MS } from '../../../client/write/write-options.js'
import { recordBytesMaxOf } from '../../../client/write/frame-size.js'
import { lastSequenceOf, SequenceWriter } from '../../../client/write/sequence-writer.js'
import { GROUP } from '../protocol/calls.js'
import { deadLetterWriterName } from './dead-letter-writer-name.js'
import type { Height, Sequence, StreamId } from '../../../chain/index.js'
import type { DeadLetter } from '../protocol/service.js'
import type { ResolvedClientOptions } from '../../../client/options.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { AppendContext } from '../../../client/write/append-queue.js'
import type { Producer } from '../../../client/write/sequence-writer.js'
import type { Partition, StreamsOfCluster } from '../../../client/partition.js'

const LOOK_EVERY_MS = 2_000
/**
 * A dead letter is uncertain if the group may deliver it once more as soon as another block succeeds. Its copy is
 * delayed for at most this long, in ms, because that success can take long in a stream with few blocks.
 */
const UNCERTAIN_MS = 30_000
/** A batch of copies is written once it has this many bytes. */
const BATCH_BYTES = 4 * 1024 * 1024

interface LetterWithBlock {
  readonly letter: DeadLetter
  readonly block?: StreamRecord
}

/** A dead letter in the form in which it is written to the target stream. */
interface LetterCopy {
  readonly letter: DeadLetter
  readonly sequence: Sequence
  readonly data: Uint8Array
  /** the codec of the original */
  readonly codec: StreamRecord['codec']
  readonly sign: boolean
}

export interface DeadLettersOptions {
  readonly group: string
  readonly source: Partition
  /** name of the target stream */
  readonly target: string
  readonly streams: StreamsOfCluster
  readonly context: AppendContext & { readonly options: Pick<ResolvedClientOptions, 'clock' | 'backoff'> }
  readonly list: (signal: AbortSignal) => Promise<readonly DeadLetter[]>
  /** Tells the group that these dead letters are copied, so that it deletes them. */
  readonly settle: (heights: readonly Height[], signal: AbortSignal) => Promise<void>
  /** the name of the pipeline as which the copies are written @default the names of the source and the group */
  readonly name?: string
  /** returns further headers for a letter's copy, which must be the same for every member @default none */
  readonly headersOf?: (letter: DeadLetter) => Record<string, string | number>
  /** if true, a copy in a stream of records has only the headers that describe its origin @default false */
  readonly omitsContent?: boolean
  /** signs the copies with the client's key @default true if the target requires signatures */
  readonly sign?: boolean | undefined
  /** A copy is only signed if a reader with these authors accepts its original. @default all copies are signed */
  readonly authors?: readonly string[] | undefined
  /** returns true if the block at this height counts as deleted, although it can still be read @default never */
  readonly isHidden?: (height: Height) => boolean
  /** resolves once these copies may be written @default immediately */
  readonly admit?: (copies: readonly Uint8Array[], signal: AbortSignal) => Promise<void>
}

/** Returns the calls that list and delete the dead letters of a group, given the group's own stream. */
export function deadLetterCalls (
  { router, connector }: Partition['context'],
  stream: StreamId
): Pick<DeadLettersOptions, 'list' | 'settle'> {
  return {
    list: async signal =>
      await router.call(
        { master: stream },
        async (master, signal) => await connector.dialer(GROUP).groupDeadLetters(master, stream, signal),
        { signal }
      ),
    settle: async (heights, signal) => {
      await router.call({ master: stream }, async (master, signal) => {
        await connector.dialer(GROUP).controlGroup(
          master,
          { stream, deadLetters: { given: 'copied', heights } },
          signal
        )
      }, { signal })
    }
  }
}

export class DeadLetters {
  readonly #options: DeadLettersOptions
  readonly #target: Partition
  readonly #sign: boolean
  readonly #name: string
  /**
   * When this client first saw each uncertain dead letter, by height. A dead letter is uncertain if the group may
   * deliver it once more.
   */
  #uncertainSince: ReadonlyMap<Height, number> = new Map()
  /** the value of the last `StaleCopyError` */
  #readSince: Height | undefined
  /** aborts when the next round of copying should begin without a pause */
  #woken = new AbortController()
  /** Two concurrent rounds would make each other's batches fail, and then write every letter separately. */
  readonly #rounds = new PQueue({ concurrency: 1 })

  private constructor (options: DeadLettersOptions, target: Partition, name: string) {
    this.#options = options
    this.#target = target
    this.#name = name
    const { content, requireSignatures = false } = target.settings
    this.#sign = content === 'records' && (options.sign ?? requireSignatures)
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
    if (target.settings.requireSignatures === true && options.sign === false) {
      throw new InvalidArgumentError(
        `deadLetters: ${target.name} requires signatures, and the copies of dead letters have none. Use another stream`
      )
    }
    const { name = deadLetterWriterName(source.name, group) } = options
    await recordOrigin(
      await openPipelineStream({ target, name, streams }, signal),
      source.id,
      target.id,
      options.context.connector.signer,
      signal
    )
    await addCopier(target, { source: source.id, name, kind: 'deadLetters' }, signal)

    return new DeadLetters(options, target, name)
  }

  /** Starts the next round of copying immediately. */
  readonly wake = (): void => {
    this.#woken.abort()
  }

  /**
   * Copies new dead letters until the signal aborts. A letter that can't be copied stays in the group, and is retried.
   */
  async keepCopying (signal: AbortSignal): Promise<void> {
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
      const either = new Cancellation(signal, this.#woken.signal)
      await clock.delay(LOOK_EVERY_MS, either.signal)
      either.release()
    }
  }

  /**
   * Resolves once the target has all dead letters that the group has now. The exception is an uncertain letter, which
   * the group may deliver once more. Such a letter is only copied after it has been uncertain for `UNCERTAIN_MS`.
   */
  async copyAll (signal: AbortSignal): Promise<void> {
    await unlessAborted(this.#rounds.add(async () => await this.#copyUntilFresh(signal)), signal)
  }

  /** Repeats a round in which the target has refused copies, because their blocks were read before an erasure. */
  async #copyUntilFresh (signal: AbortSignal): Promise<void> {
    let readSince: Height | undefined
    do {
      readSince = this.#readSince
      await this.#copyRound(readSince, signal)
    } while (readSince !== this.#readSince)
  }

  async #copyRound (readSince: Height | undefined, signal: AbortSignal): Promise<void> {
    const { id: source } = this.#options.source
    const failures: unknown[] = []
    // The letters are sorted by height, so that a single producer can usually write all of them.
    let left = this.#certain(await this.#options.list(signal)).sort((a, b) => a.height - b.height)
    for (let row = 0; left.length > 0; row++) {
      if (row > 0 && row % PRODUCERS_AHEAD === 0) {
        await addCopier(this.#target, { source, name: this.#name, kind: 'deadLetters', usedProducers: row }, signal)
      }
      const producerName = producerNameInSeries(pipelineProducerName(this.#name, source), row)
      // An earlier member may have written a copy and crashed before it told the group. The target's master may have
      // forgotten this producer since, so `isSearched` makes the master search the target for the producer's last
      // block.
      const producer = {
        producerName,
        producer: pipelineProducerId(producerName),
        deadlineMs: DEADLINE_MS,
        isSearched: true,
        readSince
      }
      const refused: DeadLetter[] = []
      // The blocks are read again for each producer, because their data may have been erased meanwhile.
      for await (const batch of this.#batchesOf(left, failures, signal)) {
        if (row === 0) {
          await this.#options.admit?.(batch.map(({ data }) => data), signal)
        }
        refused.push(...await this.#copyBatch({ ...producer, sign: batch[0]!.sign }, batch, failures, signal))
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

  /**
   * Yields the copies of dead letters in batches. A letter that can't be read is left out, and the error is added to
   * `failures`. The copies of a batch are either all signed, or all unsigned.
   */
  async *#batchesOf (
    letters: readonly DeadLetter[],
    failures: unknown[],
    signal: AbortSignal
  ): AsyncGenerator<LetterCopy[], void, undefined> {
    const { source, authors } = this.#options
    const check = authors && source.authors.checkFor({ authors })
    let batch: LetterCopy[] = []
    let bytes = 0
    for await (const { letter, block } of this.#withBlocks(letters, failures, signal)) {
      let copy: LetterCopy
      try {
        const data = await this.#dataOf(letter, block, signal)
        // Another member, or the coordinator, can make a dead letter of a record that this member would have skipped.
        const sign = this.#sign && (block == null || check == null || await check.accepts(block, signal))
        copy = { letter, sequence: letter.height + 1, data, codec: block?.codec, sign }
      } catch (err) {
        failures.push(err)
        continue
      }
      if (batch.length > 0 && batch[0]!.sign !== copy.sign) {
        yield batch
        batch = []
        bytes = 0
      }
      batch.push(copy)
      bytes += copy.data.length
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
   * Writes a batch as one producer, and removes its dead letters from the group. Returns the dead letters that this
   * producer can't write, because it has already written a higher sequence. The next producer in the series has to
   * write these.
   */
  async #copyBatch (
    producer: Producer,
    batch: readonly LetterCopy[],
    failures: unknown[],
    signal: AbortSignal
  ): Promise<DeadLetter[]> {
    const last = await lastSequenceOf(this.#target, producer, signal)
    const ahead = batch.filter(({ sequence }) => sequence > last)
    // The write fails if another member is writing too, or if the target rejects one of the copies. Each copy is then
    // tried separately.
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
        if (err instanceof ErasedError) {
          written.push(copy) // Nothing is left to copy.
        } else if (err instanceof StaleCopyError) {
          this.#readSince = err.readSince
        } else {
          failures.push(err) // A dead letter that can't be copied must not hold up the others.
        }
      }
    }
    if (written.length > 0) {
      await this.#options.settle(written.map(({ letter }) => letter.height), signal)
    }

    return refused
  }

  /**
   * Writes a single copy. Returns false if this producer has skipped the copy's sequence, and has already written a
   * higher one. The next producer then has to write the copy, as the top of this file describes.
   */
  async #writeOne (producer: Producer, copy: LetterCopy, signal: AbortSignal): Promise<boolean> {
    let { isSearched } = producer
    for (let follows = 0;;) {
      try {
        await this.#write({ ...producer, isSearched }, [copy], follows, signal)
        return true
      } catch (err) {
        if (err instanceof SequenceTakenError && this.#sign) {
          return await this.#isWrittenAt(err.height, producer, copy, signal)
        }
        if (err instanceof SequenceTakenError || err instanceof TrimmedError) {
          return false
        }
        if (err instanceof SequenceGapError) {
          follows = err.expected - 1
        } else if (err instanceof ProducerForgottenError) {
          // The target's master can't find the producer's last block, because that block is trimmed, or too far from
          // the end of the target. So the copy is written as if the producer were new.
          isSearched = false
          follows = 0
        } else {
          throw err
        }
      }
    }
  }

  /**
   * Returns true if a block is this copy. The master can't tell that, because each signature of a copy is different.
   */
  async #isWrittenAt (height: Height, producer: Producer, copy: LetterCopy, signal: AbortSignal): Promise<boolean> {
    if (height < 0) {
      return false // The producer has no block at or before the copy's sequence.
    }
    // With `follow`, the read waits until the node knows that this height is committed.
    for await (const block of this.#target.stream({ from: height, until: height + 1, follow: true, signal })) {
      return bytesEqual(block.producer, producer.producer) && equalUnsigned(block.data, copy.data)
    }

    return false
  }

  /**
   * Appends copies after the producer's sequence `follows`. If the producer's last sequence is already at or above a
   * copy's sequence, the master compares the copy with the stored block instead of writing it.
   */
  async #write (
    producer: Producer,
    copies: readonly LetterCopy[],
    follows: Sequence,
    signal: AbortSignal
  ): Promise<void> {
    const writer = new SequenceWriter(this.#target, producer, { follows, last: 0 })
    try {
      for (const { data, sequence, codec } of copies) {
        writer.switchCodec(codec)
        writer.write(data, sequence)
      }
      await writer.drained(0, signal)
    } finally {
      writer.close()
    }
  }

  /**
   * Encodes the copy of a dead letter. Every member computes the same bytes for it, so that the target recognizes a
   * repeated write.
   */
  async #dataOf (letter: DeadLetter, block: StreamRecord | undefined, signal: AbortSignal): Promise<Uint8Array> {
    const { source, group, headersOf, omitsContent = false } = this.#options
    if (this.#target.settings.content !== 'records') {
      return block?.data ?? new Uint8Array()
    }
    const record = source.settings.content === 'records' ? block?.parts() : undefined
    const { height, deliveries, reason, timestamp } = letter
    const origin = {
      stream: source.name,
      token: letter.token === '' ? block?.token ?? '' : letter.token,
      height,
      group,
      deliveries,
      // If the block is gone, the reason is left out, because it may quote data that was erased.
      ...block == null ? {} : { reason },
      time: new Date(Math.floor(timestamp / 1000)).toISOString()
    }

    const added = [
      ...Object.entries(headersOf?.(block == null ? { ...letter, reason: '' } : letter) ?? {}),
      ...Object.entries(origin).map(([name, value]) => [`catenary-${name}`, value] as const)
    ].map(([name, value]) => ({ name, value: String(value).toWellFormed() }))
    const headers = [...copiedHeaders(record?.headers ?? []), ...added]
    const toBytes = bytesFor('records')
    const content = { key: record?.key, value: (record == null ? block?.data : record.value) ?? null }
    const data = toBytes(omitsContent ? { headers: added } : { ...content, headers })

    const bytes = data.length + (this.#sign ? RECORD_SIGNATURE_BYTES : 0)
    if (bytes > LARGE_BLOCK_BYTES_MAX) {
      // No stream accepts so much data, so the copy only has the headers that describe its origin. One of them has the
      // token with which the original block can be fetched.
      return toBytes({ headers: added })
    }
    const fits = (): boolean => bytes <= recordBytesMaxOf(this.#target.settings)
    if (!fits()) {
      await this.#target.info({ signal }) // The target's size limit may have been raised.
    }
    if (!fits()) {
      throw new InvalidArgumentError(
        `The copy of height ${height} has ${bytes} bytes, more than ${this.#target.name} accepts. Raise that stream's recordBytesMax`
      )
    }

    return data
  }

  /**
   * Yields dead letters with their blocks. The blocks are read by height, because a letter may have no token. If a
   * block no longer exists, its letter is yielded alone. If a read fails for another reason, the error is added to
   * `failures`, and the letters are left out.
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
          if (!(err instanceof TrimmedError || err instanceof LostRecordsError || err instanceof CompactedError)) {
            failures.push(err)
            break
          }
          yield* left.splice(0, 1).map(letter => ({ letter }))
        }
      }
    }
  }

  /** Reads the blocks of nearby dead letters with one request, and removes each letter that it yields from `left`. */
  async *#takeWithBlocks (left: DeadLetter[], signal: AbortSignal): AsyncGenerator<LetterWithBlock, void, undefined> {
    for await (const batch of this.#options.source.decided(left[0]!.height, left.at(-1)!.height + 1, signal)) {
      for (const block of batch.records()) {
        for (let letter = left[0]; letter != null && letter.height <= block.height; letter = left[0]) {
          left.shift()
          const isGone = block.isErased || this.#options.isHidden?.(block.height) === true
          yield letter.height === block.height && !isGone ? { letter, block } : { letter }
        }
      }
    }
    yield* left.splice(0).map(letter => ({ letter }))
  }
}

async function openTarget ({ target, source, streams }: DeadLettersOptions, signal: AbortSignal): Promise<Partition> {
  const { replication, writers, readers, admins } = source.settings

  const opened = await openOrCreate(streams, target, {
    replication,
    // The target gets the highest size limit, because a copy needs room for its additional headers.
    recordBytesMax: LARGE_BLOCK_BYTES_MAX,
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
