/** Reads a stream for the page: its newest blocks as they arrive, or those that the user searches for. */
import { systemClock } from '../../../base/clock.js'
import { TrimmedError } from '../../../base/errors.js'
import { bytesEqual } from '../../../chain/index.js'
import { matcher, rowOf } from './rows.js'
import { ForeignSegmentError, StreamVerifier } from './stream-verifier.js'
import { LIVE_ROWS_MAX, TailSample } from './tail-sample.js'
import type { Stream, StreamBlock, StreamInfo, VerifiedBatch } from '../../../client/index.js'
import type { StreamView } from '../messages.js'
import type { Search } from '../view/address.js'
import type { Connected } from './connect.js'
import type { Confirmation } from './stream-verifier.js'

/** number of blocks that the page shows of a search */
const ROWS_MAX = 100
/** limit of the memory that shown blocks keep: each keeps the frame that it arrived in */
const KEPT_BYTES_MAX = 32 * 1024 * 1024
/** how often the page gets an update, in ms, and how often while it shows a sample */
const UPDATE_MS = 250
const SAMPLE_MS = 1_000
const INFO_MS = 3_000
/** a live tail that is further behind, in blocks and in ms, continues at the end */
const BEHIND_BLOCKS = 20_000
const BEHIND_MS = 2_000
/** rates are averages over this time */
const RATE_MS = 5_000
/** numbers of blocks that a backward search reads at a time */
const SEARCH_BLOCKS_FIRST = 2_000
const SEARCH_BLOCKS_MAX = 64_000

/** Consecutive blocks that were read, on one hash chain. */
interface Run {
  readonly from: number
  /** a majority has confirmed everything from `from` to below this height */
  verifiedTo: number
  last: VerifiedBatch
  isConfirming: boolean
  /** a majority has signed another block than the one that was read */
  isForged: boolean
  /** in the live tail: hashes of the last blocks of frames that aren't verified yet, by the height after them */
  readonly hashes: Map<number, Uint8Array>
  /** called for each batch that is read */
  onRead: () => void
}

interface Kept {
  readonly height: number
  readonly block: StreamBlock
  readonly run: Run
}

export interface WatchOptions extends Pick<Connected, 'checkpoints' | 'client' | 'connector'> {
  readonly name: string
  /** @default the live tail */
  readonly search: Search | undefined
  readonly onView: (view: StreamView) => void
  /** called with the number of blocks that a majority has confirmed since the last call */
  readonly onVerified: (blocks: number) => void
  readonly onInvalidData: (peerId: string, error: Error) => void
}

export class StreamWatch {
  readonly #options: WatchOptions
  readonly #stream: Stream
  readonly #verifier: StreamVerifier
  readonly #signal: AbortSignal
  readonly #isRecord: boolean
  /** the shown blocks, the newest last */
  #kept: Kept[] = []
  readonly #sample = new TailSample<Kept>()
  /** the run that is being read */
  #run: Run | undefined
  #info: StreamInfo | undefined
  #end = 0
  #skipped = 0
  #verified: StreamView['verified']
  #search: StreamView['search']
  /** ends of the stream at earlier times, for the rate */
  #ends: Array<{ readonly atMs: number, readonly end: number }> = []
  #isScheduled = false

  private constructor (options: WatchOptions, stream: Stream, signal: AbortSignal) {
    const { checkpoints, client, connector, onInvalidData } = options
    this.#options = options
    this.#stream = stream
    this.#signal = signal
    this.#isRecord = stream.settings.content === 'records'
    this.#verifier = new StreamVerifier({ stream, checkpoints, connector, onInvalidData, peers: () => client.peers })
  }

  /** Watches a stream until the signal aborts, or until the search is complete. */
  static async run (options: WatchOptions, signal: AbortSignal): Promise<void> {
    const watch = new StreamWatch(options, await options.client.openStream(options.name, { signal }), signal)
    await watch.#learn()
    void watch.#keepLearning()
    await (options.search == null ? watch.#follow() : watch.#find(options.search))
  }

  async #learn (): Promise<void> {
    const [info, { end }] = await Promise.all([
      this.#stream.info({ signal: this.#signal }),
      this.#stream.tail({ fresh: false, signal: this.#signal })
    ])
    this.#info = info
    this.#end = Math.max(this.#end, end)
    this.#update()
  }

  async #keepLearning (): Promise<void> {
    while (!this.#signal.aborted) {
      await systemClock.delay(INFO_MS, this.#signal)
      await this.#learn().catch(() => {/* the next attempt may succeed */})
      void this.#confirm() // nodes that were unreachable may have returned
    }
  }

  async #follow (): Promise<void> {
    for (let isBehind = true; isBehind;) {
      isBehind = false
      this.#run = undefined
      this.#kept = []
      for await (const batch of this.#stream.frames({ last: LIVE_ROWS_MAX, follow: true, signal: this.#signal })) {
        this.#take(batch, () => true)
        const left = batch.commitEnd - batch.to
        if (left > BEHIND_BLOCKS && systemClock.nowMicros() - batch.frames.at(-1)!.timestamp > BEHIND_MS * 1000) {
          this.#skipped += left
          isBehind = true
          break
        }
      }
    }
  }

  async #find ({ from, key, text }: Search): Promise<void> {
    const isWanted = matcher(key, text, this.#isRecord)
    this.#search = { done: false, blocks: 0, bytes: 0, at: 0 }
    if (from === '') {
      await this.#findBackward(isWanted)
    } else {
      for await (const batch of this.#stream.frames({ from: positionOf(from), signal: this.#signal })) {
        this.#take(batch, isWanted)
        if (this.#kept.length >= ROWS_MAX) {
          break
        }
      }
      await this.#confirm()
    }
    this.#search = { ...this.#search, done: true }
    this.#update()
  }

  /** Searches from the end of the stream to its start, part by part. */
  async #findBackward (isWanted: (block: StreamBlock) => boolean): Promise<void> {
    let { end: until } = await this.#stream.tail({ signal: this.#signal })
    for (
      let size = SEARCH_BLOCKS_FIRST;
      until > 0 && this.#kept.length < ROWS_MAX;
      size = Math.min(2 * size, SEARCH_BLOCKS_MAX)
    ) {
      const from = Math.max(0, until - size)
      const newer = this.#kept
      this.#kept = []
      this.#run = undefined
      try {
        for await (const batch of this.#stream.frames({ from, until, signal: this.#signal })) {
          this.#take(batch, isWanted)
        }
      } catch (err) {
        if (!(err instanceof TrimmedError)) {
          throw err
        }
        until = 0 // the rest no longer exists
      }
      this.#kept = limited([...this.#kept, ...newer], ROWS_MAX)
      await this.#confirm()
      until = Math.min(until, from)
    }
  }

  /** Adds the blocks of a batch that are wanted. */
  #take (batch: VerifiedBatch, isWanted: (block: StreamBlock) => boolean): void {
    const run = this.#run ??= {
      from: batch.from,
      verifiedTo: 0,
      last: batch,
      isConfirming: false,
      isForged: false,
      hashes: new Map(),
      onRead: () => {}
    }
    run.last = batch
    if (this.#options.search == null) {
      // copies, because each hash is a part of a frame of up to 1 MiB
      batch.frames.forEach(({ end, lastHash }) => run.hashes.set(end, Uint8Array.from(lastHash)))
      run.onRead()
    }
    this.#end = Math.max(this.#end, batch.to)
    if (this.#search != null) {
      const bytes = batch.frames.reduce((sum, { length }) => sum + length, 0)
      this.#search = {
        ...this.#search,
        blocks: this.#search.blocks + batch.to - batch.from,
        bytes: this.#search.bytes + bytes,
        at: batch.from
      }
    }
    // of a live tail only the newest blocks are shown
    const shown = this.#search == null ? batch.after(Math.max(batch.from, batch.to - LIVE_ROWS_MAX)) : batch
    const found: Kept[] = []
    for (const block of shown.blocks()) {
      if (isWanted(block)) {
        found.push({ height: block.height, block, run })
        if (this.#isForward && this.#kept.length + found.length >= ROWS_MAX) {
          break
        }
      }
    }
    this.#kept = limited([...this.#kept, ...found], this.#search == null ? LIVE_ROWS_MAX : ROWS_MAX)
    this.#update()
    void this.#confirm()
  }

  /** true if the search starts at a position that the user has given */
  get #isForward (): boolean {
    return (this.#options.search?.from ?? '') !== ''
  }

  /** Has the end of a run confirmed, unless that is in progress. */
  async #confirm (run = this.#run): Promise<void> {
    const last = run?.last
    if (run == null || last == null || endOf(last) <= run.verifiedTo || run.isConfirming || run.isForged) {
      return
    }
    run.isConfirming = true
    try {
      const { to, nodes, of, isMajority } = await (this.#options.search == null
        ? this.#certify(run, last)
        : this.#compare(last))
      if (isMajority) {
        this.#options.onVerified(to - Math.max(run.verifiedTo, run.from))
        run.verifiedTo = to
        run.hashes.forEach((_, end) => end <= to && run.hashes.delete(end))
        this.#verified = {
          to: Math.max(to, this.#verified?.to ?? 0),
          seals: this.#verifier.seals,
          nodes,
          of,
          atMs: Date.now()
        }
      }
    } catch (err) {
      // any other error means that nodes didn't answer: the next batch, or the next look, tries again
      if (err instanceof ForeignSegmentError) {
        this.#options.onInvalidData(last.node, err)
      }
    } finally {
      run.isConfirming = false
    }
    this.#update()
    if (run.last !== last && !this.#signal.aborted) {
      await this.#confirm(run)
    }
  }

  /** Has the nodes sign the end of the live tail, and compares what they have signed with what was read. */
  async #certify (run: Run, last: VerifiedBatch): Promise<Confirmation & { readonly to: number }> {
    const { certificate: { end, hash, signatures }, of } = await this.#verifier.certify(
      last,
      this.#info?.master?.peerId,
      this.#signal
    )
    if (endOf(run.last) < end) {
      await new Promise<void>(resolve => {
        run.onRead = () => {
          if (endOf(run.last) >= end) {
            resolve()
          }
        }
      })
    }
    const read = run.hashes.get(end)
    run.isForged = read != null && !bytesEqual(read, hash)
    if (run.isForged) {
      this.#options.onInvalidData(last.node, new Error(`block ${end - 1}: most nodes have signed another one`))
    }

    return read == null
      ? await this.#compare(run.last)
      : { to: end, nodes: signatures.length, of, isMajority: !run.isForged }
  }

  async #compare (last: VerifiedBatch): Promise<Confirmation & { readonly to: number }> {
    return { ...await this.#verifier.confirm(last, this.#signal), to: endOf(last) }
  }

  /** Sends the page the current state, a few times per second at most. */
  #update (): void {
    if (this.#isScheduled) {
      return
    }
    this.#isScheduled = true
    systemClock.after(this.#sample.isSample ? SAMPLE_MS : UPDATE_MS, () => {
      this.#isScheduled = false
      if (!this.#signal.aborted && this.#info != null) {
        this.#options.onView(this.#view(this.#info))
        if (this.#sample.isSample) {
          this.#update()
        }
      }
    })
  }

  #view ({ name, stream, settings, locked, master, segments }: StreamInfo): StreamView {
    const shown = this.#options.search == null ? this.#sample.next(this.#kept) : this.#kept
    const rows = shown.map(({ block, run }) =>
      rowOf(block, this.#isRecord, run.isForged ? 'invalid' : block.height < run.verifiedTo ? 'verified' : 'linked')
    )

    return {
      name,
      id: stream,
      settings,
      locked,
      master: master?.peerId,
      segments: segments.map(reported => {
        const verified = this.#verifier.segmentAt(reported.number)
        const { number, baseHeight, shards } = verified?.descriptor ?? reported
        return {
          number,
          baseHeight,
          sealed: reported.sealed,
          nodes: shards.map(({ peerId }) => peerId),
          seal: verified?.seal
        }
      }),
      rows: this.#isForward ? rows : rows.reverse(),
      end: this.#end,
      verified: this.#verified,
      blocksPerSecond: this.#rate(),
      isSample: this.#sample.isSample,
      skipped: this.#skipped,
      search: this.#search
    }
  }

  #rate (): number | undefined {
    const atMs = systemClock.nowMs()
    if (this.#end > 0) {
      this.#ends = [...this.#ends.filter(({ atMs: then }) => atMs - then < RATE_MS), { atMs, end: this.#end }]
    }
    const [first] = this.#ends

    return first == null || atMs - first.atMs < RATE_MS / 5
      ? undefined
      : (this.#end - first.end) * 1000 / (atMs - first.atMs)
  }
}

function endOf ({ frames }: VerifiedBatch): number {
  return frames.at(-1)?.end ?? 0
}

/** Drops the oldest blocks if there are too many, or if they keep too much memory. */
function limited (kept: readonly Kept[], most: number): Kept[] {
  let bytes = 0
  let count = 0
  while (count < Math.min(kept.length, most) && bytes <= KEPT_BYTES_MAX) {
    bytes += kept[kept.length - 1 - count]!.block.data.length
    count++
  }

  return kept.slice(kept.length - count)
}

/** Returns the position that the user has typed: digits are a height, anything else is a token, a time or an age. */
function positionOf (text: string): string | number {
  return /^[\d,. ]+$/.test(text) ? Number(text.replaceAll(/\D/g, '')) : text.trim()
}
