import { unlessAborted } from '../../base/abort.js'
import { addWithin } from '../../base/add-within.js'
import { nextTurn } from '../../base/clock.js'
import { RejectedRecordError } from '../../base/errors.js'
import { warn } from '../../base/warn.js'
import { authorOf, fingerprintOfRecord, isTimely, ownNameOf, signatureOfRecord } from '../../chain/index.js'
import { verifyInThreads } from '../../chain/records/record-signature.js'
import { mayCount, RepeatFinder } from './repeat-finder.js'
import { needsRecords } from './signing.js'
import type { RejectionReason } from '../../base/errors.js'
import type { Run } from '../../chain/heights.js'
import type { Height, StreamId, Timestamp } from '../../chain/index.js'
import type { StreamRecord } from '../read/stream-record.js'
import type { AuthorOptions } from './author-options.js'
import type { PastRecords, Sighting } from './repeat-finder.js'

/** After so many records, which take several milliseconds to verify, the process does its other work. */
const RECORDS_PER_TURN = 64
/** So many records are verified in other threads before they are judged. */
const RECORDS_AHEAD = 1024
/** Fewer records are verified sooner than another thread would wake up. */
const RECORDS_AHEAD_MIN = 8
const WARNED_MAX = 1024

/** the partitions for which a rejected record has caused a warning */
const warned = new Set<StreamId>()

export interface RejectedBlock {
  readonly block: StreamRecord
  readonly reason: RejectionReason
}

/** What a check needs of a batch. */
export interface Divisible<B> extends Run {
  readonly count: number
  records(): Iterable<StreamRecord>
  between(from: Height, to: Height): B
  first(count: number): B
}

/** The partition whose records are checked. */
export interface CheckedRecords extends PastRecords {
  /** Returns the time up to which a peer could erase in this partition; 0 if it isn't known to have. */
  readonly mayEraseUntil: (peer: string, signal: AbortSignal) => Promise<Timestamp>
}

type Reporting = Pick<AuthorOptions, 'onRejected'>

/** Decides which records of a partition a reader with the option `authors` accepts. Its calls must not overlap. */
export class AuthorCheck {
  readonly #past: CheckedRecords
  readonly #authors: ReadonlySet<string>
  readonly #repeats: RepeatFinder

  /** @throws {InvalidArgumentError} for a stream of bytes */
  constructor (past: CheckedRecords, authors: readonly string[]) {
    if (past.settings.content !== 'records') {
      throw needsRecords('authors', past.settings.name)
    }
    this.#past = past
    this.#authors = new Set(authors)
    this.#repeats = new RepeatFinder(past, this.#authors)
  }

  /** Returns the rejected blocks in order, given all data blocks in a range of heights. */
  async rejectedAmong (blocks: readonly StreamRecord[], range: Run, signal: AbortSignal): Promise<RejectedBlock[]> {
    const reasons = new Map<Height, RejectionReason>()
    const signed: Sighting[] = []
    const erasers = new Map<string, Timestamp>()
    for (const [index, block] of blocks.entries()) {
      if (index % RECORDS_AHEAD === 0 && blocks.length - index >= RECORDS_AHEAD_MIN) {
        await this.#verifyAhead(blocks.slice(index, index + RECORDS_AHEAD))
        signal.throwIfAborted()
      }
      const verdict = this.#judge(block)
      if (typeof verdict === 'string') {
        reasons.set(block.height, verdict)
      } else if (this.#authors.has(verdict.author) || await this.#mayErase(verdict.author, block, erasers, signal)) {
        signed.push(verdict)
      } else {
        reasons.set(block.height, 'author')
      }
      if ((index + 1) % RECORDS_PER_TURN === 0) {
        await nextTurn(this.#past.clock)
        signal.throwIfAborted()
      }
    }
    for (const height of await this.#repeats.repeatsAmong(signed, range, signal)) {
      reasons.set(height, 'repeat')
    }

    return blocks.filter(({ height }) => reasons.has(height))
      .map(block => ({ block, reason: reasons.get(block.height)! }))
  }

  async accepts (block: StreamRecord, signal: AbortSignal): Promise<boolean> {
    return (await this.rejectedAmong([block], { from: block.height, to: block.height + 1 }, signal)).length === 0
  }

  /** @throws {RejectedRecordError} unless the block is accepted */
  async demand (block: StreamRecord, signal: AbortSignal): Promise<void> {
    const [rejected] = await this.rejectedAmong([block], { from: block.height, to: block.height + 1 }, signal)
    if (rejected != null) {
      throw this.#errorOf(rejected)
    }
  }

  /**
   * Returns the accepted ones among one or more consecutive blocks, and reports the others.
   *
   * @param from - there is no other block from this height up to the first of `blocks`
   */
  async filter (
    blocks: readonly StreamRecord[],
    options: Reporting,
    signal: AbortSignal,
    from = blocks[0]!.height
  ): Promise<StreamRecord[]> {
    const accepted = new Set(blocks)
    for (const rejected of await this.rejectedAmong(blocks, { from, to: blocks.at(-1)!.height + 1 }, signal)) {
      accepted.delete(rejected.block)
      await this.report(rejected, options, signal)
    }

    return [...accepted]
  }

  /** Yields the parts of the batches between their rejected blocks, with up to `limit` blocks unless that is 0. */
  async *batches<B extends Divisible<B>> (
    source: AsyncIterable<B>,
    options: Reporting & { readonly limit: number },
    signal: AbortSignal
  ): AsyncGenerator<B, void, undefined> {
    let left = options.limit === 0 ? Infinity : options.limit
    for await (const whole of source) {
      let { from } = whole
      do {
        const batch = whole.between(from, whole.to).first(left)
        const rejections = await this.rejectedAmong([...batch.records()], batch, signal)
        for (const rejected of rejections) {
          // The first part tells where the read has begun, even if it is empty.
          if (from < rejected.block.height || from === whole.from) {
            yield batch.between(from, rejected.block.height)
          }
          await this.report(rejected, options, signal)
          from = rejected.block.height + 1
        }
        // Even an empty part is yielded, because it moves the reader's position past the rejected blocks.
        yield batch.between(from, batch.to)
        from = batch.to
        left -= batch.count - rejections.length
        if (left === 0) {
          return
        }
      } while (from < whole.to)
    }
  }

  /** Tells the reader's caller of a skipped block. */
  async report (rejected: RejectedBlock, { onRejected }: Reporting, signal: AbortSignal): Promise<void> {
    const { id } = this.#past
    if (onRejected != null) {
      const handling = onRejected(this.#errorOf(rejected), rejected.block)
      await unlessAborted(Promise.resolve(handling), signal)
    } else if (!warned.has(id)) {
      addWithin(warned, id, WARNED_MAX)
      warn(
        `${this.#errorOf(rejected).message}. To see all skipped records, pass onRejected`,
        'CATENARY_REJECTED_RECORD'
      )
    }
  }

  #errorOf ({ block, reason }: RejectedBlock): RejectedRecordError {
    return new RejectedRecordError(ownNameOf(this.#past.settings), block.height, reason)
  }

  /** @param known - the answers for this batch. They aren't kept longer, because permissions change */
  async #mayErase (
    peer: string,
    { timestamp }: StreamRecord,
    known: Map<string, Timestamp>,
    signal: AbortSignal
  ): Promise<boolean> {
    const until = known.get(peer) ?? await this.#past.mayEraseUntil(peer, signal)
    known.set(peer, until)

    return timestamp <= until
  }

  /** The threads decide nothing. They only spare `#judge` the work for the signatures that are valid. */
  async #verifyAhead (blocks: readonly StreamRecord[]): Promise<void> {
    const records = blocks.map(({ data }) => data)

    await verifyInThreads(records, this.#past.id, (data, signature) => mayCount(data, signature, this.#authors))
  }

  /** The tombstone of an erasure passes with any author, whose permission the caller still has to check. */
  #judge ({ data, height, timestamp }: StreamRecord): Sighting & { readonly author: string } | RejectionReason {
    const signature = signatureOfRecord(data)
    if (signature == null) {
      return 'unsigned'
    }
    if (!mayCount(data, signature, this.#authors)) {
      return 'author'
    }
    if (authorOf(data, this.#past.id) == null) {
      return 'signature'
    }
    if (!isTimely(signature, timestamp)) {
      return 'time'
    }

    return {
      height,
      fingerprint: fingerprintOfRecord(data),
      signedAtMs: signature.signedAtMs,
      author: signature.author
    }
  }
}
