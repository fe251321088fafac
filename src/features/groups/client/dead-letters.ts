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
import { pause } from '../../../base/deadline.js'
import { warn } from '../../../base/warn.js'
import {
  BlockNotFoundError,
  CompactedError,
  ErasedError,
  InvalidArgumentError,
  LostBlocksError,
  ProducerForgottenError,
  SequenceGapError,
  SequenceTakenError,
  TrimmedError
} from '../../../base/errors.js'
import { runsOf } from '../../../chain/heights.js'
import { producerNameInSeries } from '../../pipelines/client/derived.js'
import { ErasureForwarder } from '../../pipelines/client/erasure-forwarder.js'
import { recordOrigin, openOrCreate, openPipelineStream } from '../../pipelines/client/own-stream.js'
import { bytesFor } from '../../../client/write/block-data.js'
import { DEADLINE_MS } from '../../../client/write/write-options.js'
import { blockBytesMaxOf } from '../../../client/write/frame-size.js'
import { SequenceWriter } from '../../../client/write/sequence-writer.js'
import type { Height, Sequence } from '../../../chain/index.js'
import type { DeadLetter } from '../protocol/service.js'
import type { ResolvedClientOptions } from '../../../client/options.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { AppendContext } from '../../../client/write/append-queue.js'
import type { Partition, StreamsOfCluster } from '../../../client/partition.js'

const LOOK_EVERY_MS = 2_000
/**
 * delay for a dead letter that the group may deliver once more: in a stream with few blocks it may take long until
 * another block succeeds
 */
const UNCERTAIN_MS = 30_000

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

  /** Copies dead letters as they come. Those that can't be copied stay in the group, and are retried. */
  async #keepCopying (signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.context.options
    for (let hasWarned = false; !signal.aborted;) {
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
      await pause(clock, LOOK_EVERY_MS, signal).catch(() => {/* it ends */})
    }
  }

  /**
   * Resolves once all dead letters that the group has now are in the stream, except those that it may deliver once
   * more.
   */
  async copyAll (signal: AbortSignal): Promise<void> {
    const { list, settle } = this.#options
    let failure: { readonly err: unknown } | undefined
    // in the order of their heights, one producer accepts all of them
    for (const letter of this.#certain(await list(signal)).sort((a, b) => a.height - b.height)) {
      signal.throwIfAborted()
      try {
        await this.#copy(letter, signal)
        await settle([letter.height], signal)
      } catch (err) {
        failure ??= { err } // one that can't be copied doesn't hold up the others
      }
    }
    if (failure != null) {
      throw failure.err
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

  async #copy (letter: DeadLetter, signal: AbortSignal): Promise<void> {
    const first = pipelineProducerName(this.#name, this.#options.source.id)
    for (let row = 0;; row++) {
      // read for each attempt: another member may have copied the letter after its data was erased
      const data = await this.#dataOf(letter, signal)
      try {
        await this.#append(producerNameInSeries(first, row), letter.height + 1, data, signal)
        return
      } catch (err) {
        if (!(err instanceof SequenceTakenError)) {
          throw err
        }
      }
    }
  }

  /**
   * @throws {SequenceTakenError} if the producer has passed the sequence, and has written other data with it, or none
   */
  async #append (producerName: string, sequence: Sequence, data: Uint8Array, signal: AbortSignal): Promise<void> {
    const producer = { producerName, producer: pipelineProducerId(producerName), deadlineMs: DEADLINE_MS }
    for (let follows = 0;;) {
      // the master compares the data if the producer has passed the sequence
      const writer = new SequenceWriter(this.#target, producer, { follows, last: 0 })
      try {
        writer.write(data, sequence)
        await writer.drained(0, signal)
        return
      } catch (err) {
        if (err instanceof SequenceGapError) {
          follows = err.expected - 1
        } else if (err instanceof ProducerForgottenError) {
          follows = 0
        } else {
          throw err
        }
      } finally {
        writer.close()
      }
    }
  }

  /** Encodes a copy. The result depends only on the dead letter, so that a repeat is recognized. */
  async #dataOf (letter: DeadLetter, signal: AbortSignal): Promise<Uint8Array> {
    const { source, group } = this.#options
    const block = await this.#blockOf(letter, signal)
    if (this.#target.settings.content !== 'records') {
      return block?.data ?? new Uint8Array()
    }
    const record = source.settings.content === 'records' ? block?.record() : undefined
    const { height, token, deliveries, reason, timestamp } = letter
    const origin = {
      stream: source.name,
      token,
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

  /** Reads the original block; undefined if it no longer exists, and is then missing from the copy. */
  async #blockOf ({ token }: DeadLetter, signal: AbortSignal): Promise<StreamBlock | undefined> {
    if (token === '') {
      return undefined
    }
    try {
      return await this.#options.source.fetch(token, { signal })
    } catch (err) {
      if (
        err instanceof TrimmedError || err instanceof LostBlocksError || err instanceof BlockNotFoundError ||
        err instanceof ErasedError || err instanceof CompactedError
      ) {
        return undefined
      }
      throw err
    }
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
