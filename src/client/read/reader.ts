/**
 * Reads a stream across its segments from any node that can serve it, and verifies every link. When a node fails or
 * sends invalid data, the read continues at the next height from another node, on the same chain.
 */
import {
  BlockNotFoundError,
  BrokenChainError,
  BusyError,
  DeadlineError,
  ProtocolError,
  TrimmedError
} from '../../base/errors.js'
import { StartPosition } from './start-position.js'
import { dataBlocksIn, endOfCount, VerifiedBatch } from './block.js'
import { ChainVerifier } from './chain-verifier.js'
import { ErasureCheck } from './erasure-check.js'
import { Failover } from './failover.js'
import { ReadConsistency } from './read-consistency.js'
import { readNode } from './read-node.js'
import { TAIL_EVERY_MS } from '../../protocols/read/service.js'
import type { Clock } from '../../base/clock.js'
import type { Frame, Height, SegmentId, Timestamp } from '../../chain/index.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ReadEvent, ReadRequest } from '../../protocols/read/service.js'
import type { SegmentEvent } from './chain-verifier.js'
import type { ReaderContext, ReadPlan } from './read-plan.js'

/** how long a node waits for new blocks, in ms, before another one is asked in case this node is behind */
const FOLLOW_WAIT_MS = 20_000
/** limit for a node that has sent everything to confirm the end, in ms; otherwise its network stream isn't reused */
const END_WAIT_MS = 100

export class Reader {
  /**
   * true if the read ended at the stream's end, as confirmed by its master or its last seal, and not only where a node
   * had no more blocks
   */
  isEndConfirmed = false
  readonly #context: ReaderContext
  readonly #clock: Clock
  readonly #plan: ReadPlan
  readonly #verifier: ChainVerifier
  readonly #failover: Failover
  readonly #consistency: ReadConsistency
  readonly #erasures: ErasureCheck
  readonly #waitUntil: number
  readonly #signal: AbortSignal
  /** start of a request until a block is verified; after that requests start at the end of the verified chain */
  readonly #startPosition: StartPosition
  /** segment where the read begins, if known */
  #segment: SegmentId | undefined
  /** next height to yield, if known */
  #from: Height | undefined
  /** minimum timestamp; undefined after the first block that satisfies it */
  #time: Timestamp | undefined
  /** number of data blocks still to yield */
  #left: number
  #done = false
  /** a seal was read, and the plan requires its certificate */
  #awaitsCertificate = false

  constructor (context: ReaderContext, plan: ReadPlan) {
    this.#context = context
    this.#clock = context.options.clock
    this.#plan = plan
    this.#segment = plan.segment
    this.#verifier = new ChainVerifier(context.stream, context.genesisBytes)
    this.#startPosition = new StartPosition(plan.from, plan.isAfter === true)
    this.#time = plan.from.type === 'time' ? plan.from.time : undefined
    this.#left = plan.limit === 0 ? Number.POSITIVE_INFINITY : plan.limit
    this.#waitUntil = this.#clock.nowMs() + plan.waitMs
    const { fresh: wanted, from, waitMs } = plan
    this.#consistency = new ReadConsistency({
      wanted,
      isWaiting: waitMs > 0,
      isAtEnd: from.type === 'end',
      tryMs: context.options.requestTimeoutMs,
      clock: this.#clock
    })
    this.#signal = plan.signal ?? new AbortController().signal
    this.#erasures = new ErasureCheck(context)
    this.#failover = new Failover(context, plan, this.#consistency, this.#signal)
    if (plan.behind != null) {
      this.#from = plan.behind.to
      this.#done = !this.#verifier.goOn(plan.behind)
    }
  }

  /** the state of the verified chain at the read's position */
  get verifier (): ChainVerifier {
    return this.#verifier
  }

  /** the next height to yield, if known */
  get height (): Height | undefined {
    return this.#from
  }

  /**
   * Yields verified frames in order until the plan is complete.
   *
   * @throws {BrokenChainError} naming height and node, if no node has a valid chain
   * @throws {StreamUnavailableError} if no node could serve the read before the deadline
   * @throws {NotKnownYetError} after all known blocks, if until the deadline no node knew whether there are more
   */
  async *batches (): AsyncGenerator<VerifiedBatch, void, undefined> {
    this.#failover.restartTimeLimit()

    while (!this.#isDone) {
      this.#signal.throwIfAborted()
      const peer = await this.#nextNode()
      if (peer == null) {
        return
      }
      const node = peer.peerId
      const request = this.#request()
      const endBefore = this.#verifier.end
      const silentMs = Math.min(request.waitMs, TAIL_EVERY_MS) + this.#context.options.requestTimeoutMs
      let place: SegmentEvent | undefined
      let hasEnded = false

      try {
        for await (const event of readNode(this.#context, peer, request, {
          signal: this.#signal,
          limitMs: () => this.#isDone ? END_WAIT_MS : silentMs
        })) {
          if (this.#isDone) {
            return
          }
          if (event.type === 'segment') {
            place = event
            this.#begin(event, node)
          } else if (place == null) {
            throw new ProtocolError(`${node} sent ${event.type} before the segment`)
          } else if (event.type === 'frames') {
            await event.ahead?.verified
            const accepted = await this.#erasures.accept(event.bytes, this.#signal)
            const { batch, error = accepted.error } = this.#take(
              { ...event, bytes: event.bytes.subarray(0, accepted.bytes) },
              node
            )
            if (batch != null) {
              this.#failover.progressed(node)
            }
            if (batch != null && batch.from < batch.to) {
              yield batch
              this.#failover.restartTimeLimit() // the consumer's own pace doesn't count
            }
            if (error != null) {
              throw error
            }
          } else if (event.type === 'tail') {
            this.#failover.progressed(node)
          } else {
            await this.#checkSealed(event)
            if (this.#end(event.reason, place, endBefore)) {
              this.#failover.progressed(node)
            }
            hasEnded = true
            break
          }
          // a node that knows where to end confirms it now, and its network stream stays usable for the next read
          if (this.#isDone && request.limit === 0 && request.until == null) {
            return
          }
        }
        if (!hasEnded) {
          throw new ProtocolError(`${node} ended a read without saying why`)
        }
      } catch (err) {
        const isOnlyTheEnd = this.#isDone && (err instanceof DeadlineError || this.#signal.aborted)
        if (!isOnlyTheEnd) {
          this.#signal.throwIfAborted()
          this.#onFailure(node, err)
        }
      }
    }
  }

  /**
   * true if the read has everything it needs. A plan with certificates gets the certificate of a seal with the end of
   * its segment
   */
  get #isDone (): boolean {
    return this.#done && !this.#awaitsCertificate
  }

  #request (): ReadRequest {
    const { until } = this.#plan
    const { end } = this.#verifier

    return {
      stream: this.#context.stream,
      segment: this.#verifier.segment ?? this.#segment,
      from: end == null ? this.#startPosition.asked : { type: 'height', height: end },
      until,
      // the block before the read's start counts, too
      limit: Number.isFinite(this.#left) ? this.#left + (end == null && this.#plan.isAfter === true ? 1 : 0) : 0,
      waitMs: Math.min(FOLLOW_WAIT_MS, Math.max(0, this.#waitUntil - this.#clock.nowMs())),
      fresh: this.#consistency.isAsked
    }
  }

  #begin (event: SegmentEvent, node: string): void {
    const { segment, number, height, commitEnd } = event
    const asked = this.#segment
    const { height: kept = 0 } = this.#context.kept ?? {}
    if (this.#plan.from.type === 'start' && this.#verifier.end == null && height < kept) {
      throw new BusyError(`The node does not know yet that the stream was trimmed to height ${kept}`)
    }
    if (this.#verifier.end == null && asked != null && this.#verifier.segment == null && segment !== asked) {
      throw new BrokenChainError(`segment ${segment} was sent instead of ${asked}`, height)
    }

    const descriptor = this.#verifier.begin(event)
    if (this.#verifier.end == null) {
      this.#from = this.#startPosition.begin(event, descriptor)
      if (this.#plan.waitMs > 0) {
        this.#startPosition.settle(this.#from)
      }
    }

    this.#done ||= (this.#from ?? 0) >= (this.#plan.until ?? Number.POSITIVE_INFINITY)
    this.#plan.onPlace?.({ segment, number, height: this.#from ?? height, commitEnd, node })
  }

  /** Verifies frames; returns no batch if none is valid. */
  #take (
    { bytes, commitEnd, ahead }: Extract<ReadEvent, { type: 'frames' }>,
    node: string
  ): { batch?: VerifiedBatch, error?: Error } {
    const { frames, error } = this.#verifier.take(bytes, this.#startPosition.first, ahead?.frames)
    const last = frames.at(-1)
    if (last == null) {
      return { error }
    }

    const { until = Number.MAX_SAFE_INTEGER, withErased } = this.#plan
    const from = Math.max(this.#from ?? 0, Math.min(until, this.#heightInTime(frames, last)))
    let to = Math.max(from, Math.min(last.end, until))
    for (const frame of frames) {
      const wanted = dataBlocksIn(frame, from, until, withErased)
      if (wanted > 0 && wanted >= this.#left) {
        to = endOfCount(frame, from, this.#left, withErased)
        this.#left = 0
        break
      }
      this.#left -= wanted
    }
    this.#done ||= this.#left === 0 || last.end >= until
    this.#awaitsCertificate ||= this.#plan.onSealed != null && this.#verifier.sealedBy != null
    this.#from = to

    const { segment = '', number, descriptor, descriptorBytes } = this.#verifier
    return {
      batch: new VerifiedBatch({
        segment,
        number,
        descriptorBytes,
        shards: descriptor?.shards ?? [],
        frames,
        from,
        to,
        commitEnd,
        node,
        withErased
      }),
      error
    }
  }

  /** Returns the height of the first block that isn't older than the requested time; the end if all are older. */
  #heightInTime (frames: readonly Frame[], last: Frame): Height {
    const time = this.#time
    if (time == null) {
      return 0
    }
    const first = frames.find(({ timestamp }) => timestamp >= time)
    if (first != null) {
      this.#time = undefined
    }

    return first?.height ?? last.end
  }

  async #checkSealed ({ reason, certificate }: Extract<ReadEvent, { type: 'end' }>): Promise<void> {
    const { segment, descriptor, sealedBy } = this.#verifier
    if (!this.#awaitsCertificate || segment == null || descriptor == null || sealedBy == null) {
      return
    }
    if (reason !== 'sealed') {
      throw new BusyError(`The seal of segment ${segment} has no certificate yet`)
    }

    await this.#plan.onSealed?.({ segment, descriptor, sealedBy, certificate })
    this.#awaitsCertificate = false
  }

  /** Handles the end of a node's answer. Returns false if the node has sent nothing. */
  #end (reason: 'sealed' | 'limit' | 'timeout', place: SegmentEvent, endBefore: Height | undefined): boolean {
    const { end, descriptor } = this.#verifier
    if (reason === 'limit') {
      // the node counts blocks of all kinds: request the missing ones again
      if (end === endBefore) {
        throw new ProtocolError('a read with a limit ended without a block')
      }
    } else if (reason === 'timeout') {
      this.#onTail(end === endBefore)
    } else if (this.#verifier.sealedBy != null) {
      this.isEndConfirmed = !this.#verifier.enterNext()
      this.#done ||= this.isEndConfirmed
      this.#failover.restart()
    } else if (end != null || descriptor == null) {
      throw new BrokenChainError('the segment ends without a seal', end ?? place.height)
    } else {
      this.#startPosition.pass(place, descriptor)
      return false
    }

    return true
  }

  /** Handles a node that currently has no more blocks. */
  #onTail (isIdle: boolean): void {
    if (this.#clock.nowMs() < this.#waitUntil) {
      if (isIdle) {
        this.#startOver()
        this.#failover.rotate()
      }
      return
    }

    switch (this.#plan.waitMs > 0 ? 'end' : this.#consistency.onTail()) {
      case 'end':
        this.#done = true
        this.isEndConfirmed = this.#consistency.isAsked
        break
      case 'rotate':
        this.#startOver()
        this.#failover.rotate()
        break
      case 'behind':
        throw new BusyError(
          `its commit position beyond height ${this.#verifier.end ?? this.#from ?? 0} is not known yet`
        )
      case 'confirm':
        this.#startOver()
        this.#failover.restart()
    }
  }

  /** Starts again with the next node, whose own position may be in a later segment, if no block was read yet. */
  #startOver (): void {
    if (this.#verifier.end == null) {
      this.#verifier.forget()
      this.#startPosition.reset()
    }
  }

  #onFailure (node: string, err: unknown): void {
    const isSoughtOn = err instanceof BlockNotFoundError && this.#verifier.end == null &&
      this.#startPosition.isSoughtOn()
    this.#failover.failed(node, err, this.#verifier.segment ?? this.#segment, isSoughtOn)
    if (isSoughtOn) {
      this.#verifier.forget()
    } else {
      this.#startOver()
    }
  }

  /** Returns the next node to ask; undefined if the read ends with the available blocks. */
  async #nextNode (): Promise<PeerAddresses | undefined> {
    while (true) {
      const { segment = this.#segment, descriptor, end } = this.#verifier
      try {
        return await this.#failover.next({
          segment,
          shards: descriptor?.shards ?? this.#plan.shards ?? [],
          isOfToken: this.#plan.from.type === 'block' && end == null
        })
      } catch (err) {
        if (!(err instanceof TrimmedError)) {
          throw err
        }
        await this.#onTrimmed(err)
        this.#failover.restart()
      }
    }
  }

  /**
   * Moves a read from the start to the first block that is kept. @throws the error, with the first remaining token, for
   * any other position
   */
  async #onTrimmed (err: TrimmedError): Promise<void> {
    if (this.#plan.from.type === 'start' && this.#verifier.end == null && this.#segment !== err.segment) {
      this.#segment = err.segment
      return
    }

    const plan: ReadPlan = {
      from: { type: 'start' },
      segment: err.segment,
      limit: 1,
      waitMs: 0,
      fresh: false,
      giveUpMs: this.#context.options.requestTimeoutMs,
      signal: this.#plan.signal
    }
    let token: string | undefined
    try {
      for await (const batch of new Reader(this.#context, plan).batches()) {
        token ??= [...batch.blocks()][0]?.token
      }
    } catch {
      this.#signal.throwIfAborted() // the height alone is enough to continue
    }

    throw new TrimmedError(err.stream, err.height, err.segment, token)
  }
}

/**
 * Returns the height of a plan's first block, or of the next block if there is none. @throws {BlockNotFoundError} if
 * the position doesn't exist
 */
export async function placeOf (context: ReaderContext, plan: ReadPlan): Promise<Height> {
  const reader = new Reader(context, plan)
  for await (const batch of reader.batches()) {
    return batch.from
  }
  if (reader.height == null) {
    throw new BlockNotFoundError(plan.from.type)
  }

  return reader.height
}
