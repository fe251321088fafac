/**
 * Carries out the requests of one key at one node. It guesses the key's state, decides about all waiting requests, and
 * appends their records under the condition that its guess is right. After a conflict, it reads the state and decides
 * again. It only answers a request once that condition or a new search has confirmed the state.
 */
import { BusyError, KeyConflictError } from '../../../base/errors.js'
import { HttpError, statusOf } from '../problem.js'
import { WAIT_MS } from '../runtime.js'
import { appendForClient } from '../write/list-appends.js'
import { KeyPace } from './key-pace.js'
import { blocksWith, planRequests } from './key-plan.js'
import { hasLeft } from './key-rules.js'
import { placedState, unlessExpired } from './key-state.js'
import { KnownKey } from './known-key.js'
import type { Clock } from '../../../base/clock.js'
import type { CoreStream } from '../../../client/core-stream.js'
import type { ListAppendResult } from '../../../client/write/acked-batch.js'
import type { ListCondition } from '../write/list-appends.js'
import type { PlannedStep } from './key-plan.js'
import type { KeyRequest, KeyVerdict } from './key-rules.js'
import type { KeyState } from './key-state.js'
import type { ServedKey } from './served-key.js'

/** A condition that always fails. A master recognizes a repeated id first. */
const NEVER = { ifHeight: Number.MAX_SAFE_INTEGER }
const OTHER_REQUEST =
  'Nothing was changed, because an earlier request with this Idempotency-Key had another method or other headers. Its records are in the key. Give each request an Idempotency-Key of its own'

export interface KeyWrite extends KeyRequest {
  readonly key: ServedKey
  readonly stream: CoreStream
  /** aborts if the client has left */
  readonly signal: AbortSignal
}

export interface KeyOutcome {
  readonly verdict: KeyVerdict
  /** the key's state after the request; undefined if it has none, or if the records of a repeat are gone */
  readonly state: KeyState | undefined
  /** the token of the request's last record, if it has written any */
  readonly token?: string | undefined
}

interface WaitingWrite extends KeyWrite {
  readonly untilMs: number
  readonly outcome: PromiseWithResolvers<KeyOutcome>
}

export class KeyWriter {
  readonly #clock: Clock
  readonly #known = new KnownKey()
  readonly #pace = new KeyPace()
  /** the requests without an answer, in the order of their arrival */
  readonly #waiting = new Set<WaitingWrite>()
  #isWriting = false

  constructor (clock: Clock) {
    this.#clock = clock
  }

  async write (write: KeyWrite): Promise<KeyOutcome> {
    const outcome = Promise.withResolvers<KeyOutcome>()
    this.#waiting.add({ ...write, untilMs: this.#clock.nowMs() + WAIT_MS, outcome })
    if (!this.#isWriting) {
      void this.#writeAll()
    }

    return await outcome.promise
  }

  /** It never rejects. */
  async #writeAll (): Promise<void> {
    this.#isWriting = true
    while (this.#waiting.size > 0) {
      try {
        await this.#takeTurn()
      } catch (err) {
        // The other requests would fail in the same way, each after a wait of its own.
        for (const write of this.#waiting) {
          this.#refuse(write, err)
        }
      }
    }
    this.#isWriting = false
  }

  /** Answers at least the requests that are waiting when the turn begins. */
  async #takeTurn (): Promise<void> {
    const gapMs = this.#pace.takeGap(this.#clock.nowMs())
    if (gapMs > 0) {
      await new Promise<void>(resolve => this.#clock.after(gapMs, resolve))
    }
    const last = [...this.#waiting].at(-1)!
    let mustRead = this.#pace.isShared(this.#clock.nowMs())
    for (this.#dropLate(); this.#waiting.has(last); this.#dropLate()) {
      mustRead = !await this.#attempt([...this.#waiting], mustRead)
    }
  }

  #dropLate (): void {
    for (const write of this.#waiting) {
      if (write.signal.aborted) {
        this.#refuse(write, write.signal.reason)
      } else if (this.#clock.nowMs() >= write.untilMs) {
        this.#refuse(
          write,
          new BusyError('Nothing was written, because other requests kept the key busy. Repeat this one')
        )
      }
    }
  }

  /** Answers the first requests. Returns false if it has answered none, because the state has to be read first. */
  async #attempt (writes: readonly WaitingWrite[], mustRead: boolean): Promise<boolean> {
    const known = this.#known
    const first = writes[0]!
    if (mustRead) {
      await this.#refresh(first.key)
    }
    const ofProducers = writes.filter(({ headers }) => headers.producer != null)
    const producers = new Map(ofProducers.map(({ headers, key }) => [headers.producer!.name, key]))
    if (producers.size > 0) {
      await known.findProducers(producers)
    }
    const nowMs = this.#clock.nowMicros() / 1000
    const steps = planRequests(writes, first.key, known, nowMs)
    const blocks = steps.flatMap(step => step.blocks)
    if (blocks.length > 0) {
      const beganMs = this.#clock.nowMs()
      const result = await this.#append(first, blocks, known.condition)
      if (result === 'conflict') {
        this.#pace.metOther(this.#clock.nowMs())
      } else if (result !== 'answered') {
        this.#pace.appended(beganMs, this.#clock.nowMs())
        this.#answer(writes, steps, nowMs, result)
      }
      return result !== 'conflict'
    }
    if (mustRead && !await this.#answerIfRepeat(first, steps[0]!.verdict)) {
      this.#answer(writes, steps, nowMs)
    }

    return mustRead
  }

  async #refresh (key: ServedKey): Promise<void> {
    const before = this.#known.state
    await this.#known.refresh(key)
    if (before != null && before.height !== this.#known.state?.height) {
      this.#pace.metOther(this.#clock.nowMs())
    }
  }

  /** Returns true for a repeat. Its first attempt may have caused its refusal, for example by closing the key. */
  async #answerIfRepeat (write: WaitingWrite, { status, reason }: KeyVerdict): Promise<boolean> {
    if (write.headers.id == null || reason == null || status === 413) {
      return false
    }

    return await this.#append(write, blocksWith(write, write.key, undefined), NEVER) === 'answered'
  }

  /** Appends records. If their id is in use, it answers their request, which is then the only one. */
  async #append (
    write: WaitingWrite,
    blocks: readonly Uint8Array[],
    condition: ListCondition
  ): Promise<ListAppendResult | 'conflict' | 'answered'> {
    let result: ListAppendResult
    try {
      result = await appendForClient(write.stream, blocks, condition)
    } catch (err) {
      if (err instanceof KeyConflictError) {
        return 'conflict'
      }
      if (statusOf(err) !== 422) {
        throw err
      }
      this.#refuse(write, err)
      return 'answered'
    }
    if (result.repeated !== true) {
      return result
    }
    const height = result.height + blocks.length - 1
    const found = await write.key.findStateAt(height)
    if (found?.state != null && !hasLeft(write, found.state, result.height)) {
      this.#refuse(write, new HttpError(422, OTHER_REQUEST))
      return 'answered'
    }
    const verdict = { status: write.kind === 'create' ? 200 : 204, headers: { 'catenary-repeated': 'true' } }
    this.#settle(write, { verdict, state: found?.state, token: found?.token })

    return 'answered'
  }

  /** Answers the requests of confirmed steps. @param result - the position of their records, if they have any */
  #answer (
    writes: readonly WaitingWrite[],
    steps: readonly PlannedStep[],
    nowMs: number,
    result?: ListAppendResult
  ): void {
    let state = unlessExpired(this.#known.state, nowMs)
    let index = -1
    for (const [number, { verdict, blocks, next }] of steps.entries()) {
      let token: string | undefined
      if (result != null && blocks.length > 0) {
        index += blocks.length
        token = result.tokens[index]
        state = next && placedState(next, result.height + index, result.timestamp)
        this.#known.advance(state)
      }
      this.#settle(writes[number]!, { verdict, state, token })
    }
  }

  #settle (write: WaitingWrite, outcome: KeyOutcome): void {
    this.#waiting.delete(write)
    write.outcome.resolve(outcome)
  }

  #refuse (write: WaitingWrite, reason: unknown): void {
    this.#waiting.delete(write)
    write.outcome.reject(reason)
  }
}
