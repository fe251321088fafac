/**
 * Sends one producer's frames to the stream's master, pipelined over an append session. When the master moves or fails,
 * the queue resends them, starting at the oldest unacknowledged frame. Frames have sequence numbers, so a frame that is
 * sent twice is written once.
 *
 * Invariants: frames are sent in the order of their sequences. While frames sent to one session are unsettled, none is
 * sent to another, unless the session is abandoned. Outcomes are reported in the same order. The queue modifies a
 * frame's memory only after its acknowledgement, and never memory that an abandoned session may still send.
 *
 * A master rejects the frames of a producer that it has forgotten. `ProducerHistory` decides whether the queue may
 * introduce the producer again.
 *
 * A recovery that has cut off the producer's acknowledged blocks causes the same rejection. So the queue checks for
 * such a recovery before it introduces the producer, and fails if there is one.
 */
import { BlockCursor, Frame, FrameBuilder, packFrames, recoveryThatLost, splitFrame } from '../../chain/index.js'
import {
  AckTimeoutError,
  BrokenChainError,
  BusyError,
  ClosedError,
  DeadlineError,
  InvalidArgumentError,
  FailedConditionsError,
  LostRecordsError,
  MalformedRecordError,
  MasterReplacedError,
  NotAllowedError,
  NotMasterError,
  OverloadedError,
  PartitionsChangedError,
  ProducerForgottenError,
  ProtocolError,
  QuotaError,
  RepeatedIdsError,
  SequenceGapError,
  StreamLockedError,
  StreamNotFoundError,
  StreamRemovedError,
  TailMismatchError,
  TooLargeError,
  UpgradeNeededError
} from '../../base/errors.js'
import { DELAY_MS_MAX } from '../../base/clock.js'
import { isInvalidData, reportInvalidData } from '../read/invalid-data.js'
import { AckVerifier } from './ack-verifier.js'
import { AckedBatch } from './acked-batch.js'
import { Attempts, isRetryable, isRetryableForKnownStream } from '../routing/attempts.js'
import { ResponseTimeout } from '../routing/response-timeout.js'
import { SlowTransfers, TransferAwareClock } from '../../base/slow-transfers.js'
import { formatCount } from '../../base/format-count.js'
import { checkAckedTime } from '../authors/signing.js'
import { probeFrame } from './probe-frame.js'
import { ProducerHistory } from './producer-history.js'
import type { BackoffOptions } from '../../base/backoff.js'
import type { Clock } from '../../base/clock.js'
import type { Height, PackOptions, Recovery, Sequence } from '../../chain/index.js'
import type { AppendAck, AppendRequest, AppendSession } from '../../protocols/append/service.js'
import type { Ack } from '../../chain/ack.js'
import type { MetadataCache } from '../routing/metadata-cache.js'
import type { Master } from '../routing/master.js'
import type { Router } from '../routing/router.js'
import type { ReaderContext } from '../read/read-plan.js'
import type { Sessions } from './sessions.js'
import type { SpanAttributes } from '../../base/tracer.js'
import type { ProducerHistoryOptions } from './producer-history.js'

export interface AppendQueueOptions extends ProducerHistoryOptions {
  /** time limit for a frame's acknowledgement, in ms, after which the queue gives up */
  readonly deadlineMs: number
  /** time limit for a session's next answer while frames are unacknowledged, in ms */
  readonly answerTimeoutMs: number
  readonly backoff: BackoffOptions
  readonly clock: Clock
  /**
   * Lets the first frame follow the producer's last block in this partition, whatever that block's sequence is. A
   * writer of several partitions needs this, because it doesn't know which of its earlier sequences each partition has.
   * @default false
   */
  readonly continues?: boolean
  /**
   * the number of partitions by which the frames were routed. A master with more partitions rejects them
   * @default they are accepted with any number of partitions
   */
  readonly partitions?: number | undefined
  /** as in `AppendRequest` */
  readonly readSince?: Height | undefined
}

/** What a queue needs from its client. */
export interface AppendContext extends ReaderContext {
  /** names the stream and the partition in traces */
  readonly destination?: SpanAttributes
  readonly metadata: MetadataCache
  readonly router: Router
  readonly sessions: Sessions
  /** returns the stream's recoveries @default none are looked for */
  readonly recoveries?: (signal: AbortSignal) => Promise<readonly Recovery[]>
}

export interface QueuedAppend {
  /** a frame whose height, time and previous hash aren't set yet; the queue takes ownership */
  readonly frame: Frame
  /** how to compress the frame @default it isn't compressed */
  readonly packing?: Required<Pick<PackOptions, 'content' | 'codec'>>
  /** true if this client has signed the frame's records, so that the time of its blocks is checked */
  readonly sign?: boolean | undefined
  readonly follows: Sequence
  readonly ack: Ack
  readonly ackTimeoutMs: number
  readonly expectTail?: Uint8Array | 'empty'
  readonly expectKey?: AppendRequest['expectKey']
  readonly ifNone?: AppendRequest['ifNone']
  /**
   * true if the frame must not be split. The caller sends no other frame before this one is answered, so a refusal of
   * the frame's content doesn't end the queue
   */
  readonly isWhole?: boolean
  /** true if the caller handles a `RepeatedIdsError`, and sends no other frame before this one is answered */
  readonly hasIds?: boolean | undefined
  readonly proof?: boolean
  readonly traceparent?: string
}

/** A frame in the queue. */
export interface PendingAppend {
  /** the part of the frame that isn't acknowledged yet */
  readonly frame: Frame
  /** the parts of the frame that are acknowledged */
  readonly parts: readonly AckedBatch[]
  /** how many times the frame was sent */
  attempts: number
  /**
   * resolves with the frame's position. There are several parts if the blocks were repeats, and were first written in
   * different frames
   */
  readonly acked: Promise<readonly AckedBatch[]>
}

interface Entry extends QueuedAppend, PendingAppend {
  frame: Frame
  follows: Sequence
  readonly parts: AckedBatch[]
  /**
   * returns the time until the frame's deadline, in ms. Time during which a large message crosses a slow link doesn't
   * count
   */
  readonly leftMs: () => number
  /** true if an earlier request may have written the frame, because it wasn't clearly refused */
  mayBeWritten: boolean
  /**
   * Set by the first request that may have written the frame: the first height of the segment to which that request
   * went. A master that has forgotten the producer searches the stream for the producer from this height on.
   */
  mayBeFrom?: Height
  /** true if a request has ended without an answer, or with an error that leaves its outcome unknown */
  isInDoubt: boolean
  /** true if the next request has to introduce the producer to a master that has forgotten it */
  introduces: boolean
  /** with `ack: 'all'` and a proof: the shards whose signatures a receipt lacks */
  missing?: readonly string[]
  settled: boolean
  /** reports the frame's outcome. It is called once the outcomes of all earlier frames are reported */
  report?: () => void
  resolve(acked: readonly AckedBatch[]): void
  reject(err: Error): void
}

interface Link {
  readonly master: Master
  readonly session: AppendSession
  inFlight: number
  /** the error with which this session has failed. Once it is set, no further frames are sent to the session */
  trouble?: unknown
  /**
   * true if all unacknowledged frames must be sent again once nothing is in flight, because an earlier frame was only
   * partly written
   */
  isResending: boolean
  /** true if the queue has stopped waiting for this session, and ignores its further answers */
  isAbandoned: boolean
  /**
   * resolves when the acknowledgements that are still being verified have been handled. Later answers wait for this
   * promise, which keeps them in order
   */
  verifying?: Promise<void> | undefined
}

/** errors with which a node confirms that it has written nothing of a request */
const REFUSALS = [
  NotMasterError,
  OverloadedError,
  PartitionsChangedError,
  ProducerForgottenError,
  QuotaError,
  SequenceGapError
]
/** errors with which a master refuses a frame because of one of its records or conditions */
const OF_CONTENT = [InvalidArgumentError, MalformedRecordError, NotAllowedError, UpgradeNeededError]
/** errors that a node returns before it checks whether a frame is a repeat, so they don't cover earlier requests */
const OF_ONE_REQUEST = [...OF_CONTENT, QuotaError, StreamLockedError, StreamRemovedError, TooLargeError]
/** errors with which the master may reject a frame only because an earlier frame wasn't written completely */
const OUT_OF_ORDER = [PartitionsChangedError, ProducerForgottenError, SequenceGapError]

export class AppendQueue {
  /** bytes of the unsettled frames */
  bytes = 0
  readonly #context: AppendContext
  readonly #producerName: string
  readonly #options: AppendQueueOptions
  readonly #onSettled: () => void
  readonly #attempts: Attempts
  readonly #closing = new AbortController()
  readonly #watch: ResponseTimeout
  readonly #verifier: AckVerifier
  readonly #history: ProducerHistory
  #entries: Entry[] = []
  #link: Link | undefined
  #connecting = false
  #failure: Error | undefined

  constructor (context: AppendContext, producerName: string, options: AppendQueueOptions, onSettled: () => void) {
    this.#context = context
    this.#producerName = producerName
    this.#options = options
    this.#onSettled = onSettled
    this.#watch = new ResponseTimeout(options.clock)
    this.#attempts = new Attempts(options)
    this.#verifier = new AckVerifier(context)
    this.#history = new ProducerHistory(options)
  }

  /** the error that ended the queue: it accepts no more frames */
  get failure (): Error | undefined {
    return this.#failure
  }

  /** aborts with the error that ends the queue */
  get ending (): AbortSignal {
    return this.#closing.signal
  }

  get isEmpty (): boolean {
    return this.#entries.length === 0
  }

  /** true if a frame is in flight, and a further frame would only wait in the queue of an overloaded node */
  get isCongested (): boolean {
    const link = this.#link

    return link != null && !this.isEmpty && this.#context.sessions.isCongested(link.master.peer.peerId, link.session)
  }

  push (append: QueuedAppend): PendingAppend {
    const { promise, resolve, reject } = Promise.withResolvers<readonly AckedBatch[]>()
    const clock = new TransferAwareClock(this.#options.clock)
    const deadlineAt = clock.nowMs() + this.#options.deadlineMs
    const entry: Entry = {
      ...append,
      parts: [],
      attempts: 0,
      acked: promise,
      leftMs: () => deadlineAt - clock.nowMs(),
      mayBeWritten: false,
      isInDoubt: false,
      introduces: false,
      settled: false,
      resolve,
      reject
    }
    if (this.#failure != null) {
      reject(this.#failure)
      return entry
    }

    this.#entries.push(entry)
    this.bytes += entry.frame.length
    if (this.#link != null && this.#link.trouble == null) {
      if (!this.#link.isResending) {
        this.#send(this.#link, entry)
      }
    } else if (this.#link == null) {
      this.#connect()
    }

    return entry
  }

  /**
   * Ends the queue because it is closed, even if frames are unacknowledged: each such frame is rejected with an error
   * that says whether it may have been written.
   */
  close (cause?: unknown): void {
    const left = this.#entries.filter(entry => !entry.settled)
    const blocks = left.reduce((sum, { frame }) => sum + frame.count, 0)
    const sent = left.some(({ attempts }) => attempts > 0)
    const reason = new ClosedError(
      blocks === 0
        ? 'the writer is closed'
        : `closed before ${formatCount(blocks, 'record was', 'records were')} acknowledged: ${
          sent ? 'the data may have been' : 'none was'
        } written`,
      { cause }
    )
    this.fail(
      reason,
      ({ attempts }) =>
        new ClosedError(`closed before it was acknowledged: it ${attempts > 0 ? 'may have been' : 'was not'} written`, {
          cause
        })
    )
  }

  /**
   * Ends the queue and rejects all unacknowledged frames, although they may have been written. Each frame gets the
   * error that `reasonOf` returns, by default `reason`.
   */
  fail (reason: Error, reasonOf: (pending: PendingAppend) => Error = () => reason): void {
    if (this.#failure != null) {
      return
    }

    this.#failure = reason
    this.#closing.abort(reason)
    this.#watch.stop()
    const entries = this.#entries
    this.#entries = []
    this.bytes = 0
    for (const entry of entries) {
      if (entry.settled) {
        entry.report?.()
      } else {
        entry.settled = true
        entry.reject(reasonOf(entry))
      }
    }
    this.#onSettled()
  }

  /**
   * Opens a session to the master, and sends all unacknowledged frames.
   *
   * @param isRetry - true if a session has just failed. The queue then pauses before it connects
   */
  #connect (isRetry = false): void {
    if (this.#connecting || this.#failure != null || (this.#entries.length === 0 && !isRetry)) {
      return
    }

    this.#connecting = true
    this.#openLink(isRetry).then(link => {
      this.#connecting = false
      this.#link = link
      if (link == null) {
        this.#connect()
      } else {
        this.#sendAll(link)
      }
    }).catch((err: Error) => {
      this.#connecting = false
      this.#giveUp(err)
    })
  }

  /**
   * Ends the queue because of a node's error. Callers take a refusal to mean that nothing was written, so it becomes a
   * `DeadlineError` if an earlier request may have written a frame.
   */
  #giveUp (cause: Error): void {
    const isInDoubt = this.#entries.some(({ settled, isInDoubt }) => !settled && isInDoubt)
    if (isInDoubt && OF_ONE_REQUEST.some(refusal => cause instanceof refusal)) {
      const message = 'not acknowledged, but it may have been written before its repeat was refused'
      this.fail(new DeadlineError(`${message}: ${cause.message}`, { cause }))
    } else {
      this.fail(cause)
    }
  }

  /** Opens a session to the master, and retries until the oldest frame's deadline; undefined if no frame is left. */
  async #openLink (isRetry: boolean): Promise<Link | undefined> {
    const { router, sessions, stream } = this.#context
    const signal = this.#closing.signal
    this.#checkDeadline()
    if (isRetry) {
      await this.#attempts.pause(signal)
      if (this.#entries.length === 0) {
        return undefined
      }
    }

    return await this.#attempts.run(signal, async () => {
      this.#checkDeadline()
      return await router.withMaster(stream, this.#attempts, signal, async master => ({
        master,
        session: await sessions.get(master.peer),
        inFlight: 0,
        isResending: false,
        isAbandoned: false
      }))
    }, err => {
      if (sessions.isClosed || !isRetryableForKnownStream(err)) {
        throw err
      }
      this.#checkDeadline()
    })
  }

  /** @throws if the oldest frame has waited for too long */
  #checkDeadline (): void {
    const { lastError: cause, failures } = this.#attempts
    const oldest = this.#entries[0]
    if (oldest == null || oldest.leftMs() > 0) {
      return
    }

    const { stream, metadata } = this.#context
    // These errors are thrown as they are, instead of a `DeadlineError`, because they prove that the last request has
    // written nothing.
    if (cause instanceof QuotaError || (cause instanceof StreamNotFoundError && oldest.attempts === 0)) {
      throw cause
    }
    const unavailable = metadata.unavailable(stream, failures, cause)
    throw oldest.attempts > 0 ? this.#timedOut(cause instanceof OverloadedError ? cause : unavailable) : unavailable
  }

  #timedOut (cause: Error): DeadlineError {
    const message = `not acknowledged within ${this.#options.deadlineMs} ms, but it may have been written`

    return new DeadlineError(`${message}: ${cause.message}`, { cause })
  }

  #sendAll (link: Link): void {
    for (const entry of [...this.#entries]) {
      if (link.trouble != null) {
        break
      }
      if (!entry.settled) {
        this.#send(link, entry)
      }
    }
  }

  #send (link: Link, entry: Entry): void {
    if (link.session.closed) {
      this.#onTrouble(link, new DeadlineError('the append session has closed'))
      return
    }

    const { connector, stream } = this.#context
    const { introduces, packing, ack, ackTimeoutMs, expectTail, expectKey, proof, traceparent } = entry
    const { frame, follows } = introduces ? introduction(entry) : entry
    // A master in this process writes the frame's height, time and hashes directly into the bytes that it is passed. So
    // it gets a copy of the frame, and the original stays unchanged for a retry.
    const own = connector.isLocal(link.master.peer.peerId) ? new Frame(new Uint8Array(frame.bytes)) : frame
    if (packing != null) {
      own.codec = packing.codec
      own.pack ??= own === frame ? packFrames(frame.bytes, packing) : undefined
    }
    const request: AppendRequest = {
      stream,
      frame: own,
      follows,
      mayBeFrom: this.#history.mayRepeatEarlierRun(entry) ? 0 : entry.mayBeFrom,
      ack,
      ackTimeoutMs,
      timeoutMs: Math.min(DELAY_MS_MAX, Math.max(1, Math.ceil(entry.leftMs()))),
      expectTail,
      expectKey,
      ifNone: entry.ifNone,
      hasIds: entry.hasIds,
      proof,
      traceparent,
      producerName: this.#producerName,
      readSince: this.#options.readSince,
      partitions: this.#options.partitions
    }

    entry.attempts++
    link.inFlight++
    if (link.inFlight === 1) {
      this.#armWatch(link)
    }
    link.session.append(request).then(
      result => {
        const ack = introduces ? { ...result, count: frame.count } : result
        if (link.verifying == null && proof !== true && this.#verifier.isPlausible(ack, link.master.peer.peerId)) {
          this.#onAck(link, entry, ack)
        } else {
          this.#inTurn(link, async () => await this.#verify(link, entry, ack))
        }
      },
      (err: unknown) => {
        if (link.verifying == null) {
          this.#onError(link, entry, err)
        } else {
          this.#inTurn(link, () => this.#onError(link, entry, err))
        }
      }
    )
  }

  /**
   * Handles an answer once all earlier answers are handled. If an acknowledgement can't be verified, the session is
   * abandoned, and the frames are sent again to whichever node is master then.
   */
  #inTurn (link: Link, handle: () => void | Promise<void>): void {
    const turn = Promise.resolve(link.verifying).then(async () => {
      if (!link.isAbandoned && this.#failure == null) {
        await handle()
      }
    }).catch((cause: Error) => {
      const { peerId } = link.master.peer
      if (isInvalidData(cause)) {
        reportInvalidData(this.#context.options, peerId, cause)
      }
      if (this.#failure == null) {
        const message = `could not verify the acknowledgement of ${peerId}: ${cause.message}`
        this.#abandon(link, new ProtocolError(message, { retryable: true, cause }))
      }
    }).catch((err: Error) => {
      this.fail(err)
    }).finally(() => {
      link.verifying = link.verifying === turn ? undefined : link.verifying
    })
    link.verifying = turn
  }

  async #verify (link: Link, entry: Entry, ack: AppendAck): Promise<void> {
    const { peerId } = link.master.peer
    const { signal } = this.#closing
    if (entry.proof !== true) {
      if (!this.#verifier.isPlausible(ack, peerId)) {
        await this.#verifier.verifySender(ack, peerId, signal)
      }
      this.#onAck(link, entry, ack)
      return
    }

    const count = Math.min(ack.count ?? Infinity, entry.frame.count)
    const missing = await this.#verifier.verifyReceipt(ack, count, peerId, signal)
    if (entry.ack === 'all' && missing.length > 0) {
      entry.missing = missing
    }
    this.#onAck(link, entry, { ...ack, more: [] })
  }

  #onAck (link: Link, entry: Entry, ack: AppendAck): void {
    if (link.isAbandoned) {
      return
    }
    link.inFlight--
    this.#context.sessions.heard(link.session, this.#options.clock.nowMs())
    this.#armWatch(link)

    if (!entry.settled) {
      this.#attempts.succeeded()
      this.#history.acknowledged(entry, ack)
      entry.introduces = false
      this.#context.metadata.nodeHealth.answered(link.master.peer.peerId)
      try {
        const isWhole = this.#place(entry, ack, link.master.peer.peerId)
        this.#history.placed(entry.parts.at(-1)!)
        if (isWhole) {
          this.#settle(entry, () => {
            if (entry.missing == null) {
              entry.resolve(entry.parts)
            } else {
              entry.parts.length = 0 // The blocks are written, but don't count as acknowledged.
              entry.reject(new AckTimeoutError(entry.missing))
            }
          })
        } else {
          link.isResending = true
        }
      } catch (err) {
        this.fail(err instanceof Error ? err : new BrokenChainError(String(err), ack.height))
      }
    }
    this.#afterAnswer(link)
  }

  /**
   * Removes the acknowledged blocks from the entry's frame. Returns false if the frame still has unacknowledged blocks.
   */
  #place (entry: Entry, { segment, receipt: given, more = [], ...first }: AppendAck, node: string): boolean {
    // A receipt that wasn't requested isn't verified, so it is dropped.
    const receipt = entry.proof === true ? given : undefined
    const provisional = entry.ack === 'none' || entry.ack === 'master'
    for (const place of [first, ...more]) {
      const { frame } = entry
      const { count = frame.count } = place
      if (entry.sign === true) {
        checkAckedTime(frame, this.#context.stream, place)
      }
      if (count >= frame.count) {
        entry.parts.push(new AckedBatch(frame, { segment, receipt, ...place }, provisional, node))
        return true
      }

      const [there, rest] = splitFrame(frame, count)
      entry.parts.push(new AckedBatch(there, { segment, receipt, ...place }, provisional, node))
      entry.frame = rest
      entry.follows = there.lastSequence
      this.bytes += rest.length - frame.length
    }

    return false
  }

  #onError (link: Link, entry: Entry, err: unknown): void {
    if (link.isAbandoned) {
      return
    }
    link.inFlight--
    this.#context.sessions.heard(link.session, this.#options.clock.nowMs())
    this.#armWatch(link)

    const isContentRefused = entry.isWhole === true && OF_CONTENT.some(refusal => err instanceof refusal) &&
      !isRetryableForKnownStream(err)
    const isFirstAttempt = entry.mayBeFrom == null
    entry.mayBeWritten ||= err instanceof MasterReplacedError || !REFUSALS.some(refusal => err instanceof refusal)
    if (entry.mayBeWritten && !(err instanceof BusyError)) {
      entry.mayBeFrom ??= link.master.baseHeight
    }
    entry.isInDoubt ||= leavesDoubt(err)
    // Once a frame has to be sent again, the master rejects the frames after it as out of order. These errors are
    // ignored, because those frames are sent again too.
    if (
      !entry.settled && link.trouble == null &&
      !(link.isResending && OUT_OF_ORDER.some(refusal => err instanceof refusal))
    ) {
      if (isContentRefused && !isFirstAttempt) {
        void this.#onRefusedRepeat(link, entry, err as Error)
      } else if (
        err instanceof AckTimeoutError || (err instanceof TailMismatchError && entry.expectTail != null) ||
        (err instanceof FailedConditionsError && (entry.expectKey ?? entry.ifNone) != null) || isContentRefused ||
        (err instanceof RepeatedIdsError && entry.hasIds === true)
      ) {
        // These errors leave no gap in the sequence, so only this frame fails and the queue continues.
        this.#settle(entry, () => {
          entry.reject(err as Error)
        })
      } else if (err instanceof SequenceGapError && this.#options.continues === true && this.#history.last == null) {
        entry.follows = err.expected - 1
        link.isResending = true
      } else if (err instanceof ProducerForgottenError || err instanceof SequenceGapError) {
        void this.#onOutOfSequence(link, entry, err)
      } else if (isRetryableForKnownStream(err)) {
        this.#onTrouble(link, err)
        return
      } else {
        this.#giveUp(err as Error)
      }
    }
    this.#afterAnswer(link)
  }

  /**
   * Handles the refusal of a frame's content after an attempt that may have written the frame. A master checks the
   * content before it looks for a repeat, so the queue asks for the producer's last sequence. If the frame wasn't
   * written, only that frame fails, as it does at a first attempt.
   */
  async #onRefusedRepeat (link: Link, entry: Entry, refusal: Error): Promise<void> {
    const { stream, sessions } = this.#context
    const { clock } = this.#options
    link.inFlight++
    this.#armWatch(link)
    const answer: unknown = await link.session.append({
      ...probeFrame(entry.frame.producer, clock),
      stream,
      producerName: this.#producerName,
      mayBeFrom: entry.mayBeFrom,
      ack: 'quorum',
      ackTimeoutMs: entry.ackTimeoutMs
    }).catch((err: unknown) => err)
    if (link.isAbandoned || entry.settled) {
      return
    }
    link.inFlight--
    sessions.heard(link.session, clock.nowMs())
    this.#armWatch(link)

    if (answer instanceof SequenceGapError && answer.expected <= entry.follows + 1 && entry.parts.length === 0) {
      this.#settle(entry, () => {
        entry.reject(refusal)
      })
    } else if (answer instanceof Error && isRetryableForKnownStream(answer)) {
      link.trouble ??= answer
    } else {
      this.#giveUp(refusal)
    }
    this.#afterAnswer(link)
  }

  /**
   * Handles a master that doesn't know the producer's previous block. It either introduces the producer again, or fails
   * the queue. Nothing is sent until that is decided.
   */
  async #onOutOfSequence (link: Link, entry: Entry, err: ProducerForgottenError | SequenceGapError): Promise<void> {
    const { recoveries } = this.#context
    const { last } = this.#history
    link.isResending = true
    link.inFlight++
    try {
      const lost = last == null || recoveries == null
        ? undefined
        : recoveryThatLost(await recoveries(this.#closing.signal), last.height)
      if (lost != null) {
        const sequence = err instanceof SequenceGapError ? err.expected - 1 : this.#history.sequenceBelow(lost.cut)
        this.fail(new LostRecordsError(lost.stream, lost.id, lost.cut, lost.resumeAt, undefined, sequence))
      } else if (err instanceof ProducerForgottenError && this.#history.mayIntroduce(entry)) {
        entry.introduces = true
      } else {
        this.fail(err)
      }
    } catch (trouble) {
      link.trouble ??= trouble
    }
    if (!link.isAbandoned) {
      link.inFlight--
      this.#afterAnswer(link)
    }
  }

  #onTrouble (link: Link, err: unknown): void {
    link.trouble ??= err
    this.#afterAnswer(link)
  }

  /** Moves all unacknowledged frames to the next session once a failed session has no request in flight. */
  #afterAnswer (link: Link): void {
    if (link.inFlight > 0 || this.#link !== link || this.#failure != null) {
      return
    }
    if (link.trouble == null) {
      if (link.isResending) {
        link.isResending = false
        this.#sendAll(link)
      }
      return
    }

    const { metadata, router, stream } = this.#context
    const { master, trouble } = link
    this.#watch.stop()
    this.#link = undefined
    metadata.nodeHealth.failed(master.peer.peerId, trouble)
    router.masterFailed(stream, this.#attempts, master, trouble, link.isAbandoned)
    this.#connect(true)
  }

  #settle (entry: Entry, report: () => void): void {
    entry.settled = true
    entry.report = report
    this.bytes -= entry.frame.length
    while (this.#entries[0]?.settled === true) {
      this.#entries.shift()?.report?.()
    }
    this.#onSettled()
  }

  /**
   * Restarts the timeout for the session's next answer. Call this for the first request in flight and for each answer.
   * Further requests must not restart it, or a steady writer would never notice a silent master.
   */
  #armWatch (link: Link): void {
    if (this.#link !== link && this.#link != null) {
      return
    }
    if (link.inFlight === 0 || this.#failure != null) {
      this.#watch.stop()
      return
    }

    // The oldest frame is answered first, so its option `ack` determines the time limit. Any answer on the session
    // extends the wait, because the frame may be queued behind frames of other streams.
    const [next] = this.#entries
    this.#watch.start(this.#options.answerTimeoutMs + (next?.ack === 'all' ? next.ackTimeoutMs : 0), {
      heardMs: () => next != null && next.leftMs() > 0 ? this.#progressMs(link) : -Infinity,
      isReplaced: async () => this.#context.masters.isReplaced(this.#context.stream, link.master, this.#closing.signal),
      onSilent: why => {
        const { peerId } = link.master.peer
        if (this.#context.metadata.nodeHealth.isOverloaded(peerId) && next != null && next.leftMs() <= 0) {
          // The node is only overloaded, so the session stays open for other writers. But later writers look for the
          // master again, because the node may only pretend to be overloaded.
          this.#context.masters.suspect(this.#context.stream, link.master)
          this.fail(this.#timedOut(new OverloadedError()))
        } else {
          this.#abandon(link, new DeadlineError(`${peerId} ${why}`))
        }
      }
    })
  }

  /**
   * Returns the time of the session's last answer. If a slow transfer that may delay its answers has made progress
   * since then, it returns the time of that progress.
   */
  #progressMs ({ master: { peer: { peerId } }, session }: Link): number {
    const { connector, sessions } = this.#context
    const transfers = SlowTransfers.of(this.#options.clock)
    // A master in this process waits for the other shards, so a slow transfer with any node counts.
    const movedMs = connector.isLocal(peerId) ? transfers.movedMs() : transfers.movedMs(peerId)

    return Math.max(sessions.heardMs(session), movedMs)
  }

  /**
   * Stops waiting for the session's answers. The session may still send the frames that it has, so their memory must
   * not be modified. The queue therefore continues with copies of them.
   */
  #abandon (link: Link, trouble: Error): void {
    if (this.#link !== link || link.isAbandoned) {
      return
    }

    link.isAbandoned = true
    link.trouble ??= trouble
    link.inFlight = 0
    for (const entry of this.#entries) {
      if (!entry.settled && entry.attempts > 0) {
        entry.mayBeWritten = true
        entry.isInDoubt = true
        entry.mayBeFrom ??= link.master.baseHeight
        entry.frame = new Frame(new Uint8Array(entry.frame.bytes))
      }
    }
    this.#context.sessions.drop(link.master.peer.peerId, link.session).catch((err: Error) => {
      this.fail(err)
    })
    this.#afterAnswer(link)
  }
}

/** Returns true if a request that has failed with this error is sent again, although it may have been written. */
function leavesDoubt (err: unknown): boolean {
  const isRefusal = err instanceof BusyError || REFUSALS.some(refusal => err instanceof refusal)

  return err instanceof MasterReplacedError || (isRetryable(err) && !isRefusal)
}

/**
 * Creates the frame that introduces a producer to a master that doesn't know it. It has only the first block of
 * `frame`, unless that frame must stay whole. It states its sequences, and claims no earlier block of the producer.
 */
function introduction ({ frame, isWhole }: QueuedAppend): { readonly frame: Frame, readonly follows: Sequence } {
  const builder = new FrameBuilder({ producer: frame.producer, sequences: true, largeBytesMax: frame.length })
  const count = isWhole === true ? frame.count : 1
  for (const block = new BlockCursor(frame); builder.count < count && block.next();) {
    builder.add(block.data, block.sequence, block.salt)
  }

  return { frame: builder.finish(), follows: 0 }
}
