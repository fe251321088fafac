/**
 * Follows a stream from seal to seal across nodes, none of which needs to have all seals, and some of which may present
 * a different history.
 */
import { allowsSkip, namedBySeal, verifySeal, verifySkip } from '../../chain/index.js'
import { BusyError, HistoryMismatchError, StreamUnavailableError, UpgradeNeededError } from '../../base/errors.js'
import { firstAnswer } from '../../base/first-answer.js'
import { nextTurn } from '../../base/clock.js'
import type { Clock } from '../../base/clock.js'
import type { CertifiedSeal, Checkpoint, DescribedSegment, StreamId, VerifySignature } from '../../chain/index.js'
import type { SealsRequest } from './service.js'

/** seals per request */
const PAGE_SEALS = 256
/** number of seals that are processed before other work gets a turn; a whole page would delay it by 100 ms or more */
export const SEALS_PER_TURN = 16
/** If a skip over at most this many segments fails, the walk fetches their seals instead of trying a shorter skip. */
const WALKED_SEALS_MAX = 16
/**
 * how long one walk may spend on skips that fail, in ms. Then it takes every seal: no signature proves that a skip is
 * impossible, so a malicious peer could keep a bisection going.
 */
const FAILED_SKIPS_MS = 5_000
/** how long a peer may be silent before the next one is asked as well, in ms: a healthy one answers sooner */
const NEXT_AFTER_MS = 100

/** The properties of a segment that are needed to verify its seal. */
export type KnownSegment = Omit<DescribedSegment, 'descriptorBytes'>

/** A verified seal, and the segment that it names; undefined if it ends the stream. */
export interface CheckedSeal {
  readonly seal: CertifiedSeal
  readonly next: DescribedSegment | undefined
}

/** The verified seals that lead from one segment to a later one: its own seal, or the two of a skip. */
export interface SealStep {
  readonly seals: readonly CertifiedSeal[]
  readonly next: DescribedSegment
}

export interface SealWalkOptions {
  /** peer ids of the nodes that can be asked */
  readonly peers: (stream: StreamId) => readonly string[]
  readonly ask: (peerId: string, request: SealsRequest, signal: AbortSignal) => Promise<readonly CertifiedSeal[]>
  readonly verify: VerifySignature
  /** called when a peer has sent a seal that fails verification */
  readonly onInvalid?: (peerId: string, err: Error) => void
  readonly clock: Pick<Clock, 'delay' | 'defer' | 'nowMs'>
}

export class SealWalk {
  readonly #options: SealWalkOptions

  constructor (options: SealWalkOptions) {
    this.#options = options
  }

  /**
   * Returns the segment of a checkpoint, which must not be segment 0. The previous block's hash identifies it, so any
   * peer can provide it.
   *
   * @throws {HistoryMismatchError} if most peers answer, and none has it
   * @throws {StreamUnavailableError} if no peer that answers has it
   */
  async at (stream: StreamId, { number, segment }: Checkpoint, signal: AbortSignal): Promise<DescribedSegment> {
    let without = 0
    try {
      return await this.#anyOf(stream, signal, async (peerId, signal) => {
        const [seal] = await this.#options.ask(peerId, { stream, from: number - 1, limit: 1 }, signal)
        const named = seal == null ? undefined : namedBySeal(stream, seal.frameBytes)
        if (named?.segment === segment) {
          return named
        }
        without++
        if (named != null) {
          throw new Error(`segment ${number} is ${named.segment} there, and is known to be ${segment}`)
        }
        return undefined
      })
    } catch (err) {
      throw err instanceof StreamUnavailableError && without * 2 > this.#options.peers(stream).length
        ? new HistoryMismatchError(stream, err.tried, err.reasons, number, undefined, { cause: err })
        : err
    }
  }

  /**
   * Returns seals starting with this segment's, from any peer that has valid ones.
   *
   * @throws {StreamUnavailableError} if none has; {@link UpgradeNeededError} if a certified one is too new
   */
  async next (from: KnownSegment, signal: AbortSignal, limit = PAGE_SEALS): Promise<CheckedSeal[]> {
    /**
     * set if a certified seal needs a newer version. It comes from this side's own verification, so no peer can fake it
     */
    let tooNew: UpgradeNeededError | undefined

    return await this.#anyOf(from.stream, signal, async (peerId, signal) => {
      const request = { stream: from.stream, from: from.descriptor.number, limit: Math.min(limit, PAGE_SEALS) }
      const seals = (await this.#options.ask(peerId, request, signal)).slice(0, limit)
      const verifying = this.#verified(from, seals).catch((err: unknown) => {
        tooNew ??= err instanceof UpgradeNeededError ? err : undefined
        throw err
      })
      return seals.length === 0 ? undefined : await this.#blaming(peerId, verifying)
    }).catch((err: unknown) => {
      throw signal.aborted ? err : tooNew ?? err
    })
  }

  /**
   * Yields the steps from a segment to the later one with a number. It skips seals as far as the shards have stayed the
   * same (`verifySkip`), and finds where they have changed by bisection.
   *
   * @throws {StreamUnavailableError} if no peer has the seals, or the stream ends before
   */
  async *toward (known: KnownSegment, number: number, signal: AbortSignal): AsyncGenerator<SealStep, void, undefined> {
    let at = known
    let distance = number - at.descriptor.number
    let leftMs = FAILED_SKIPS_MS
    while (distance > 0) {
      const beganMs = this.#options.clock.nowMs()
      const skip = distance > 2 && leftMs > 0 ? await this.#skip(at, distance, signal) : undefined
      leftMs -= skip == null ? this.#options.clock.nowMs() - beganMs : 0
      if (skip == null && distance > WALKED_SEALS_MAX && leftMs > 0) {
        distance = Math.ceil(distance / 2)
        continue
      }
      const steps = skip == null
        ? (await this.next(at, signal, distance)).map(({ seal, next }) => ({ seals: [seal], next }))
        : [skip]
      for (const { seals, next } of steps) {
        if (next == null) {
          throw new StreamUnavailableError(at.stream, [], [`it ends before segment ${number}`])
        }
        yield { seals, next }
        at = next
      }
      distance = number - at.descriptor.number
    }
  }

  /**
   * Yields the segments before a proven one, the newest first, down to a number above 0. No signature is needed,
   * because each descriptor has the id of its predecessor, and that id is the hash of the seal that names it.
   *
   * @throws {StreamUnavailableError} if no peer has the seals
   */
  async *backFrom (known: KnownSegment, least: number, signal: AbortSignal): AsyncGenerator<DescribedSegment> {
    const { stream } = known
    for (let later = known.descriptor; later.number > least;) {
      const { number, predecessor } = later
      const limit = Math.min(PAGE_SEALS, number - least)
      const page = await this.#anyOf(stream, signal, async (peerId, signal) => {
        const seals = await this.#options.ask(peerId, { stream, from: number - 1 - limit, limit }, signal)
        const named = seals.flatMap(({ frameBytes }) => namedBySeal(stream, frameBytes) ?? []).reverse()
        const ids = [predecessor, ...named.map(({ descriptor }) => descriptor.predecessor)]

        return named.length === limit && named.every(({ segment }, index) => segment === ids[index]) ? named : undefined
      })
      yield* page
      later = page.at(-1)!.descriptor
    }
  }

  /** Returns undefined if too few of the known shards have signed the seal before the later segment. */
  async #skip (
    known: KnownSegment,
    distance: number,
    signal: AbortSignal
  ): Promise<{ readonly seals: CertifiedSeal[], readonly next: DescribedSegment | undefined } | undefined> {
    const { stream, descriptor } = known
    const number = descriptor.number + distance
    const { step } = await this.#anyOf(stream, signal, async (peerId, signal) => {
      const [before, seal] = await this.#options.ask(peerId, { stream, from: number - 2, limit: 2 }, signal)
      if (before == null || seal == null) {
        return undefined
      }
      const sealed = await this.#blaming(peerId, Promise.resolve().then(() => namedBySeal(stream, before.frameBytes)))
      if (sealed != null && !allowsSkip(descriptor, sealed.descriptor, seal.certificate)) {
        return { step: undefined }
      }
      const previous = { ...before, certificate: { ...before.certificate, signatures: [] } }
      const next = await this.#blaming(peerId, verifySkip(known, previous, seal, this.#options.verify))
      // The seals may be valid, and still belong to other segments than the requested ones.
      const isAsked = sealed?.descriptor.number === number - 1

      return isAsked ? { step: { seals: [previous, seal], next } } : undefined
    }).catch((err: Error) => {
      if (err.cause instanceof UpgradeNeededError) {
        // A skip can't prove that a seal needs a newer version, so the caller has to verify every seal.
        return { step: undefined }
      }
      throw err
    })

    return step
  }

  async #blaming<T> (peerId: string, verifying: Promise<T>): Promise<T> {
    return await verifying.catch((err: unknown) => {
      if (!(err instanceof UpgradeNeededError || err instanceof BusyError)) {
        this.#options.onInvalid?.(peerId, err as Error)
      }
      throw err
    })
  }

  /** Returns the newest segment that certified seals lead to from this one; undefined if there is no newer one. */
  async newestAfter (known: KnownSegment, signal: AbortSignal): Promise<DescribedSegment | undefined> {
    let newest: DescribedSegment | undefined

    while (true) {
      try {
        const page = await this.next(newest ?? known, signal)
        newest = page.findLast(({ next }) => next != null)?.next ?? newest
        if (page.at(-1)!.next == null) {
          return newest
        }
      } catch (err) {
        if (!(err instanceof StreamUnavailableError)) {
          throw err
        }
        return newest // no peer has another seal
      }
    }
  }

  /** Verifies consecutive seals, up to the end of the stream. @throws the errors of `verifySeal` */
  async #verified (from: KnownSegment, seals: readonly CertifiedSeal[]): Promise<CheckedSeal[]> {
    const { verify, clock } = this.#options
    const page: CheckedSeal[] = []
    let at: KnownSegment | undefined = from
    for (const seal of seals) {
      if (at == null) {
        break
      }
      const next: DescribedSegment | undefined = await verifySeal(at, seal, verify)
      page.push({ seal, next })
      at = next
      if (page.length % SEALS_PER_TURN === 0) {
        await nextTurn(clock)
      }
    }

    return page
  }

  /**
   * Returns the first valid answer. If a peer is silent, the next one is asked soon: a segment that writers wait for
   * may need the answer to open.
   */
  async #anyOf<T> (
    stream: StreamId,
    signal: AbortSignal,
    ask: (peerId: string, signal: AbortSignal) => Promise<T | undefined>
  ): Promise<T> {
    const { peers, clock } = this.#options
    const failures = new Map<string, string>()
    let cause: unknown
    const found = await firstAnswer(
      peers(stream),
      { clock, nextAfterMs: NEXT_AFTER_MS, signal },
      async (peerId, asking) => {
        try {
          const found = await ask(peerId, asking)
          if (found == null) {
            failures.set(peerId, `${peerId} doesn't have it`)
          }
          return found
        } catch (err) {
          cause = cause instanceof UpgradeNeededError ? cause : err
          failures.set(peerId, (err as Error).message)
          return undefined
        }
      }
    )
    if (found == null) {
      throw new StreamUnavailableError(stream, [...failures.keys()], [...failures.values()], { cause })
    }

    return found
  }
}
