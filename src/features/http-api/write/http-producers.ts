/**
 * The protocol's idempotent producers. Their state is in the partition's own table of producers, so every node can
 * continue a producer, also after a change of master.
 *
 * Each request has a slot of `SLOT` sequences, and its last record takes the slot's last sequence. Request 0 is written
 * by the producer's "opener", in the slot of its epoch. Request n is written by the epoch's "continuer", in slot n - 1.
 * So the two last sequences tell the present epoch, and its last complete request.
 */
import {
  BusyError,
  ErasedError,
  InvalidArgumentError,
  InvariantError,
  ProducerForgottenError,
  SequenceGapError,
  SequenceTakenError,
  TrimmedError
} from '../../../base/errors.js'
import { Turns } from '../../../base/turns.js'
import { bytesEqual, FrameBuilder, LARGE_BLOCK_BYTES_MAX, toHex } from '../../../chain/index.js'
import { gatewayProducer } from '../../../chain/producer.js'
import { lastSequenceOf, sendFrame } from '../../../client/write/sequence-writer.js'
import { HttpError } from '../problem.js'
import { WAIT_MS } from '../runtime.js'
import { RECORDS_MAX } from './request-records.js'
import type { Sequence } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Producer } from '../../../client/write/sequence-writer.js'
import type { ResponseHeaders } from '../problem.js'
import type { Written } from './list-appends.js'
import type { Batch } from './batch.js'
import type { ProducerHeaders } from './write-headers.js'

const SLOT = RECORDS_MAX
/** how often a request is tried while other requests of its producer overtake it */
const ATTEMPTS_MAX = 16
/** the errors with which a master reports that a producer is at another sequence than a request has assumed */
const OUT_OF_SEQUENCE = [ProducerForgottenError, SequenceGapError, SequenceTakenError, TrimmedError]

export interface ProducerResult {
  /** undefined if nothing was written, because the request is a repeat or has no records */
  readonly written: Written | undefined
  readonly headers: ResponseHeaders
}

/** How far a request's producer has come in the request's epoch. */
interface Progress {
  /** the number of the next request */
  readonly next: number
  /** the last sequence of the opener or the continuer, whichever writes the request */
  readonly follows: Sequence
  /** true if the master has reported it, and false if it is only assumed */
  readonly isKnown: boolean
}

interface ProducerRequest extends ProducerHeaders {
  /** how long the request may still wait for a master, in ms @default WAIT_MS */
  readonly waitMs?: number
}

export class HttpProducers {
  /** keeps the requests that a producer sends ahead in their order, as far as they reach the same node */
  readonly #turns = new Turns<string>()

  /** @throws {HttpError} {@link InvalidArgumentError} if the producer is fenced, or an earlier request is missing */
  async append (partition: Partition, request: ProducerHeaders, batches: readonly Batch[]): Promise<ProducerResult> {
    const { clock } = partition.context.options
    const untilMs = clock.nowMs() + WAIT_MS
    const turn = this.#turns.take([`${partition.id} ${request.user} ${request.id}`])
    try {
      await turn.ready
      const waitMs = Math.ceil(untilMs - clock.nowMs())
      if (waitMs <= 0) {
        throw new BusyError('Earlier requests of this producer have taken too long. Repeat this one after them')
      }
      return await appendInTurn(partition, { ...request, waitMs }, batches)
    } finally {
      turn.end()
    }
  }
}

/** Returns the answer to a request that has written the last record of a locked partition, or one before that. */
export async function repeatBeforeLock (
  partition: Partition,
  request: ProducerHeaders,
  lastToken: string
): Promise<ProducerResult | undefined> {
  const last = await partition.fetch(lastToken).catch((err: unknown) => {
    if (!(err instanceof ErasedError)) {
      throw err
    }
  })
  if (last == null) {
    return undefined
  }
  const complete = Math.floor(last.sequence / SLOT)
  let seq = -1
  if (bytesEqual(last.producer, continuerOf(request).producer)) {
    seq = complete
  } else if (bytesEqual(last.producer, openerOf(request).producer) && last.sequence === (request.epoch + 1) * SLOT) {
    seq = 0
  }

  return request.seq <= seq ? resultOf({ ...request, seq }) : undefined
}

export function resultOf ({ epoch, seq }: ProducerHeaders, written?: Written): ProducerResult {
  return { written, headers: { 'producer-epoch': epoch, 'producer-seq': seq } }
}

async function appendInTurn (
  partition: Partition,
  request: ProducerRequest,
  batches: readonly Batch[]
): Promise<ProducerResult> {
  const { seq } = request
  // A request usually is the next one, so it is simply sent. The master only accepts it if the continuer is in its
  // table. A later epoch would have been opened after the continuer's last block, so its opener would be there too.
  let progress: Progress | undefined = seq >= 2 && batches.length > 0
    ? { next: seq, follows: (seq - 1) * SLOT, isKnown: false }
    : undefined
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    progress ??= await progressOf(partition, request)
    const { next } = progress
    if (seq < next) {
      return resultOf({ ...request, seq: next - 1 })
    }
    if (seq > next) {
      const headers = { 'producer-expected-seq': next, 'producer-received-seq': seq }
      throw new HttpError(409, `The producer's request ${next} is missing. Send it before request ${seq}`, headers)
    }
    if (batches.length === 0) {
      return resultOf(request)
    }
    const written = await write(partition, request, batches, progress)
    if (written != null) {
      return resultOf(request, written)
    }
    progress = undefined
  }

  throw new BusyError('Other requests of this producer keep overtaking this one')
}

/** Asks the master. @throws {HttpError} {@link InvalidArgumentError} if the request has the wrong epoch */
async function progressOf (partition: Partition, request: ProducerRequest): Promise<Progress> {
  const opened = await lastSequenceOf(partition, { ...openerOf(request), isSearched: true })
  const epoch = Math.ceil(opened / SLOT) - 1
  if (request.epoch < epoch) {
    throw new HttpError(403, `The producer has continued with epoch ${epoch}, so this one must stop`, {
      'producer-epoch': epoch
    })
  }
  if (request.epoch > epoch && request.seq > 0 && opened > 0) {
    throw new InvalidArgumentError(`A new epoch must begin with Producer-Seq 0, and not with ${request.seq}`)
  }
  if (request.epoch > epoch || opened % SLOT !== 0) {
    return { next: 0, follows: opened, isKnown: true }
  }
  const continued = await lastSequenceOf(partition, { ...continuerOf(request), isSearched: true })

  return { next: Math.floor(continued / SLOT) + 1, follows: continued, isKnown: true }
}

/** Writes the records of a request that are missing. Returns undefined if the producer is elsewhere than assumed. */
async function write (
  partition: Partition,
  request: ProducerRequest,
  batches: readonly Batch[],
  progress: Progress
): Promise<Written | undefined> {
  const { epoch, seq } = request
  const opener = openerOf(request)
  const producer = seq === 0 ? opener : continuerOf(request)
  const fence = { producer: toHex(opener.producer), sequenceMax: (epoch + 1) * SLOT }
  let { follows } = progress
  let written: Written | undefined
  for (const builder of framesOf(partition, producer, batches, seq === 0 ? epoch : seq - 1, follows)) {
    const frame = builder.finish()
    const searched = { ...producer, isSearched: progress.isKnown && follows > 0 }
    try {
      const acked = (await sendFrame(partition, searched, { frame, follows, fence })).at(-1)!
      if (acked.isRepeat) {
        return undefined
      }
      follows = acked.lastSequence
      written = { partition: partition.id, end: acked.height + acked.count, token: acked.token(acked.count - 1) }
    } catch (err) {
      if (OUT_OF_SEQUENCE.some(refusal => err instanceof refusal)) {
        return undefined
      }
      throw err
    }
  }

  return written
}

/** Yields a frame for each batch that has records with a sequence above `follows`. */
function* framesOf (
  { context }: Partition,
  { producer }: Producer,
  batches: readonly Batch[],
  slot: number,
  follows: Sequence
): Generator<FrameBuilder> {
  const count = batches.reduce((sum, { blocks }) => sum + blocks.length, 0)
  const { clock } = context.options
  let number = 0
  for (const { blocks } of batches) {
    const builder = new FrameBuilder({ producer, sequences: true, largeBytesMax: LARGE_BLOCK_BYTES_MAX, clock })
    for (const block of blocks) {
      number++
      const sequence = slot * SLOT + (number === count ? SLOT : number)
      if (sequence > follows && !builder.add(block, sequence)) {
        throw new InvariantError(`Record ${number} of ${count} doesn't fit into the frame of its batch`)
      }
    }
    if (builder.count > 0) {
      yield builder
    }
  }
}

function openerOf ({ user, id, waitMs = WAIT_MS }: ProducerRequest): Producer {
  return { ...gatewayProducer(JSON.stringify([user, id])), deadlineMs: waitMs }
}

function continuerOf ({ user, id, epoch, waitMs = WAIT_MS }: ProducerRequest): Producer {
  return { ...gatewayProducer(JSON.stringify([user, id, epoch])), deadlineMs: waitMs }
}
