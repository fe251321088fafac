/** Submits requests to destroy the data of blocks, and collects the nodes' signed statements that the data is gone. */
import { pause } from '../../base/deadline.js'
import {
  BusyError,
  CatenaryError,
  ErasedError,
  InvalidArgumentError,
  NotAllowedError,
  NotErasableError
} from '../../base/errors.js'
import { abortSignal, callback, listOf, Options, text, whole } from '../../base/options.js'
import {
  bytesEqual,
  digestOfErasures,
  idToHash,
  keyOfRecord,
  NEEDS_OPERATOR,
  NONCE_BYTES,
  parseToken,
  readErasureStatement,
  startHeightOf
} from '../../chain/index.js'
import { runsOf } from '../../chain/heights.js'
import { encodeRuns } from '../../chain/run-codec.js'
import { isMerged } from '../../protocols/admin/merged-erasure.js'
import { RESTORE_REFERENCE } from '../../protocols/admin/restore-reference.js'
import { allErasures, erasuresAt, erasureVotes, rangesOfErasures } from '../read/erasure-pages.js'
import { hashAt } from '../read/hash-at.js'
import { blockToErase } from '../validators.js'
import { askAnyNode } from '../ask-any-node.js'
import { NodeReports } from './node-reports.js'
import { ANY_HORIZON } from '../read/stream-reads.js'
import { hostAmong } from '../../base/members.js'
import { formatCount } from '../../base/format-count.js'
import { uncoveredKeys } from './uncovered-keys.js'
import type { OptionTable } from '../../base/options.js'
import type {
  Block,
  CatalogChange,
  Descriptor,
  ErasureEvidence,
  ErasureStatement,
  Height,
  HeightRange,
  Settings,
  StreamId
} from '../../chain/index.js'
import type { Erasure, ListErasuresRequest } from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ClientContext } from '../client-context.js'
import type { CallOptions } from '../options.js'
import type { Prover } from '../read/prover.js'
import type { ReadOptions, StreamOptions } from '../read/read-options.js'
import type { ReaderContext } from '../read/read-plan.js'
import type { BlockToErase } from '../validators.js'
import type { ReadBatch } from '../read/survivor-batch.js'
import type { LatestRecord } from './uncovered-keys.js'

/** how long an erasure can be canceled, unless the caller chooses another time: 24 hours, in ms */
export const DELAY_MS = 24 * 3_600_000
const DELAY_MS_MAX = 365 * DELAY_MS
const REFERENCE_LENGTH_MAX = 64
/** pause between two requests for the nodes' statements that they have destroyed erased data, in ms */
const ASK_EVERY_MS = 1_000
/**
 * While `gone` waits, it polls only one node that still has erased data. After this many polls it asks all nodes again,
 * because that node may be waiting for another node that needs an operator, which only a full report shows.
 */
const ASKS_PER_REPORT = 10

export interface EraseOptions extends CallOptions {
  /**
   * time in which the erasure can be canceled, in ms. For a delay of less than 24 hours, the caller must be an admin of
   * the stream. A grant to everyone isn't enough for that
   * @default 24 hours
   */
  readonly delayMs?: number | undefined
  /**
   * the requester's own reference, such as the number of a ticket. It is never deleted, so it must not contain personal
   * data @default none
   */
  readonly reference?: string | undefined
}

/** What a call of `gone` is still waiting for. */
export interface ErasureProgress {
  /** erasures that can still be canceled. The nodes are only asked for their statements once this list is empty */
  readonly pending: readonly Erasure[]
  readonly missing: ErasureReport['missing']
}

export interface GoneOptions extends CallOptions {
  /** called whenever the nodes were asked and the wait continues; must not throw */
  readonly onProgress?: ((progress: ErasureProgress) => void) | undefined
}

/** @internal */
export const ERASE_TABLE = {
  delayMs: whole(0, DELAY_MS_MAX).or(DELAY_MS),
  reference: text(REFERENCE_LENGTH_MAX).or(''),
  signal: abortSignal
} satisfies OptionTable<EraseOptions>
const ERASE_OPTIONS = new Options('erase', ERASE_TABLE)
const SIGNAL_OPTIONS = {
  erasures: new Options('erasures', { signal: abortSignal }),
  cancelErasure: new Options('cancelErasure', { signal: abortSignal }),
  erasureReport: new Options('erasureReport', { signal: abortSignal }),
  evidence: new Options('erasures.evidence', { signal: abortSignal })
}
const GONE_OPTIONS = new Options(
  'erasures.gone',
  { onProgress: callback<(progress: ErasureProgress) => void>(), signal: abortSignal } satisfies OptionTable<
    GoneOptions
  >
)
const blocksToErase = listOf(blockToErase)

/** The nodes' signed statements that they have destroyed erased data, and the nodes that haven't made one. */
export interface ErasureReport {
  /** the number of nodes all of whose cells have signed a statement. Each cell signs for its own files */
  readonly nodes: number
  /** the peer ids of those nodes @internal */
  readonly finished: readonly string[]
  /** signed statements of the nodes that have destroyed everything that was due in the stream */
  readonly statements: ReadonlyArray<ErasureStatement & { readonly signed: Uint8Array }>
  /** the nodes that have no entry in `statements`, each with the reason */
  readonly missing: ReadonlyArray<{ readonly peerId: string, readonly reason: string }>
  /**
   * peer ids of removed nodes, which keep their data directories and erase nothing. Delete these directories, and
   * confirm that with `cluster.forget`
   */
  readonly removed: readonly string[]
}

interface Submission {
  /** whether to refuse an erasure that would bring an earlier value of a key back */
  readonly checksKeys: boolean
  readonly dryRun?: boolean
}

type NodeStatement = ErasureReport['statements'][number]

type ErasureContext = ReaderContext & ClientContext & {
  readonly submit: (
    change: CatalogChange,
    signal?: AbortSignal,
    options?: { readonly dryRun: boolean }
  ) => Promise<Height>
}

/** The components with which a stream's blocks and segments are verified. @internal */
export interface ProvenChain {
  readonly context: ReaderContext
  readonly prover: Pick<Prover, 'certify'>
  /** returns the hash of a block; undefined if there is none */
  readonly hashAt: (height: Height, signal: AbortSignal) => Promise<Uint8Array | undefined>
}

/** The methods of a stream with which the blocks to erase are found. */
interface BlocksOfStream {
  fetch(token: string, options: CallOptions): Promise<{ readonly height: Height }>
  readonly settings: Settings
  batches(options: ReadOptions): AsyncIterable<ReadBatch>
  stream(options: StreamOptions): AsyncIterable<Pick<Block, 'height' | 'data'>>
}

/** The erasures of one partition. */
export class PartitionErasures {
  readonly #context: ErasureContext
  readonly #reports: NodeReports
  readonly #blocks: BlocksOfStream
  readonly #prover: Prover

  constructor (context: ErasureContext, blocks: BlocksOfStream, prover: Prover) {
    this.#context = context
    this.#reports = new NodeReports(context)
    this.#blocks = blocks
    this.#prover = prover
  }

  /** Does the work of `Stream.erase`. */
  async request (blocks: readonly BlockToErase[], options: EraseOptions = {}): Promise<Erasure> {
    return await this.#request(blocks, options, { checksKeys: true })
  }

  /**
   * Like `request`, for a caller that has made sure that no earlier value of a key returns: see `uncoveredBy`.
   *
   * @internal
   */
  async requestPart (blocks: readonly BlockToErase[], options: EraseOptions): Promise<Erasure> {
    return await this.#request(blocks, options, { checksKeys: false })
  }

  async #request (blocks: readonly BlockToErase[], options: EraseOptions, how: Submission): Promise<Erasure> {
    const height = await this.#submit(blocks, options, how)
    const [erasure] = await this.#page(height - 1, options.signal)

    return erasure!
  }

  /** Throws what `request` would throw, and changes nothing. @internal */
  async check (blocks: readonly BlockToErase[], options: EraseOptions = {}): Promise<void> {
    await this.#submit(blocks, options, { checksKeys: true, dryRun: true })
  }

  /** Throws what `requestPart` would throw, and changes nothing. @internal */
  async checkPart (blocks: readonly BlockToErase[], options: EraseOptions): Promise<void> {
    await this.#submit(blocks, options, { checksKeys: false, dryRun: true })
  }

  /**
   * Returns the latest record of each key in a table whose earlier value would return if these blocks were erased. In a
   * compacted stream there are none, because an erasure includes the earlier records there.
   *
   * @param heights - in ascending order
   * @internal
   */
  async uncoveredBy (heights: readonly Height[], signal: AbortSignal | undefined): Promise<LatestRecord[]> {
    const descriptor = await this.#descriptorOfRecords(heights, signal)
    if (descriptor?.settings.keyIndex !== true || descriptor.settings.compact != null) {
      return []
    }
    const kept = heights.filter(height => height >= startHeightOf(descriptor))

    return await uncoveredKeys(this.#blocks, kept, async () => rangesOfErasures(await this.summary(signal)), signal)
  }

  /** @throws {InvalidArgumentError} if the erasure of these blocks would bring an earlier value back @internal */
  async checkKeys (heights: readonly Height[], signal: AbortSignal | undefined): Promise<void> {
    const [latest] = await this.uncoveredBy(heights, signal)
    if (latest != null) {
      throw new InvalidArgumentError(
        "These records can't be erased alone. With this and any pending erasures, a key would lose its latest " +
          `record, at height ${latest.height} of ${this.#blocks.settings.name}, and its previous value would ` +
          'return. Erase all records of the key with eraseKey or --record-key, or first put or delete the key again'
      )
    }
  }

  /** Returns the newest descriptor; undefined for a stream of bytes, and if there are no heights to look at. */
  async #descriptorOfRecords (
    heights: readonly Height[],
    signal: AbortSignal | undefined
  ): Promise<Descriptor | undefined> {
    const { calls, proven } = this.#context

    return this.#blocks.settings.content !== 'records' || heights.length === 0
      ? undefined
      : (await calls.run(signal, async signal => await proven.newest(this.#context, signal))).descriptor
  }

  async #submit (blocks: readonly BlockToErase[], options: EraseOptions, how: Submission): Promise<Height> {
    const { checksKeys, dryRun = false } = how
    const { delayMs, reference, signal } = ERASE_OPTIONS.of(options)
    const found = new Map<Height, string | undefined>()
    for (const block of blocksToErase.needed.check(blocks, 'erase: blocks')) {
      if (typeof block === 'number') {
        found.set(block, found.get(block))
      } else if (typeof block === 'string') {
        found.set(await this.heightOf(block, signal), block)
      } else {
        found.set(block.height, block.token ?? found.get(block.height))
      }
    }
    const named = [...found.keys()].sort((a, b) => a - b)
    if (checksKeys) {
      await this.checkKeys(named, signal)
    }
    const heights = [...new Set([...named, ...await this.#earlierRecords(named, signal)])].sort((a, b) => a - b)
    const last = heights.at(-1)
    if (last == null) {
      throw new InvalidArgumentError('erase: no blocks given')
    }
    const token = found.get(last)
    const lastHash = token == null ? await this.#hashAt(last, signal) : parseToken(token).block
    if (lastHash == null) {
      throw new NotErasableError(last, 'there is no such block')
    }

    return await this.#context.submit(
      {
        erasureRequested: {
          streamId: idToHash(this.#context.stream),
          runs: encodeRuns(runsOf(heights)),
          delayMs,
          reference,
          lastHash
        }
      },
      signal,
      { dryRun }
    )
  }

  /**
   * Requests an erasure again after a restore, for blocks whose data is already erased in the archive. Unlike
   * `request`, it doesn't read the blocks, and the erasure has no delay.
   *
   * @internal
   */
  async repeat (ranges: readonly HeightRange[], signal: AbortSignal): Promise<void> {
    const streamId = idToHash(this.#context.stream)
    await this.#context.submit({
      erasureRequested: {
        streamId,
        runs: encodeRuns(ranges),
        delayMs: 0,
        reference: RESTORE_REFERENCE,
        lastHash: new Uint8Array(0)
      }
    }, signal)
  }

  /**
   * In a compacted stream, returns the heights of all earlier records with the keys of these blocks. These must be
   * erased too: an erased record has no key, so the key's previous record would become its latest record again.
   *
   * @param named - the heights of the blocks that the caller has named, in ascending order
   */
  async #earlierRecords (named: readonly Height[], signal: AbortSignal | undefined): Promise<Height[]> {
    const descriptor = await this.#descriptorOfRecords(named, signal)
    if (descriptor?.settings.compact == null) {
      return []
    }
    const earlier = new Set<Height>()
    const options = { horizon: ANY_HORIZON, signal }
    for (const height of named.filter(height => height >= startHeightOf(descriptor)).reverse()) {
      // The caller often names all records of one key. The search from the newest of these records has already found
      // the older ones, so they need no search of their own.
      if (earlier.has(height)) {
        continue
      }
      for await (const { data } of this.#blocks.stream({ ...options, from: height, until: height + 1 })) {
        const key = keyOfRecord(data)
        if (key == null) {
          continue
        }
        for await (const block of this.#blocks.stream({ ...options, key, until: height })) {
          earlier.add(block.height)
        }
      }
    }

    return [...earlier]
  }

  /**
   * Returns the hash of the block at a height; undefined if there is no such block. A client that may not read gets an
   * empty hash, so that its request identifies the block by the height alone.
   */
  async #hashAt (height: Height, signal: AbortSignal | undefined): Promise<Uint8Array | undefined> {
    return await hashAt(this.#blocks, height, signal).catch((err: unknown) => {
      if (err instanceof NotAllowedError) {
        return new Uint8Array(0)
      }
      throw err
    })
  }

  /**
   * Returns the statements of a report together with what a third party needs to verify them: see `encodeErasureFile`.
   *
   * @throws {BusyError} if the report has no statement, or another erasure became due while it was made
   */
  async evidence ({ statements }: ErasureReport, options: CallOptions = {}): Promise<ErasureEvidence> {
    return await this.#context.calls.run(SIGNAL_OPTIONS.evidence.of(options).signal, async signal => {
      const asOf = Math.min(...statements.map(({ asOf }) => asOf))
      const erasures = (await this.summary(signal)).filter(({ due }) => due != null && due < asOf)
      const digest = digestOfErasures(erasures)
      if (statements.length === 0 || !statements.every(({ erasuresDigest }) => bytesEqual(erasuresDigest, digest))) {
        throw new BusyError('The nodes have not stated the same erasures yet. Wait until they have destroyed the data')
      }

      return { ...await this.#prover.chainToNewest(signal), erasures, statements }
    })
  }

  /**
   * Runs `work` with access to the stream's verified chain, so that a node can check a request for an erasure. The work
   * is repeated after retryable errors. @internal
   */
  async inspect (
    signal: AbortSignal | undefined,
    work: (chain: ProvenChain, signal: AbortSignal) => Promise<void>
  ): Promise<void> {
    const { calls, router } = this.#context
    const chain = {
      context: this.#context,
      prover: this.#prover,
      hashAt: async (height: Height, signal: AbortSignal) => await hashAt(this.#blocks, height, signal)
    }

    await calls.run(
      signal,
      async signal => await router.repeat(signal, async signal => await work(chain, signal))
    )
  }

  /**
   * Cancels an erasure, given by the height of its request in the catalog.
   *
   * @throws {ErasureDueError} if its delay is over; {@link NotAllowedError}
   */
  async cancel (erasure: Height, options: CallOptions = {}): Promise<void> {
    const { signal } = SIGNAL_OPTIONS.cancelErasure.of(options)
    await this.#context.submit(
      { erasureCanceled: { erasure: whole(0).needed.check(erasure, 'cancelErasure: erasure') } },
      signal
    )
  }

  /** Lists all erasures in the order of their requests, including canceled ones. */
  async list (options: CallOptions = {}): Promise<Erasure[]> {
    const { signal } = SIGNAL_OPTIONS.erasures.of(options)
    const recent = await this.summary(signal)
    if (!recent.some(isMerged)) {
      return recent
    }
    const older = await allErasures(async after => await this.#page(after, signal, { merged: true }), Infinity)
    // Requests that were merged between the two lists are in both.
    const byHeight = new Map([...recent, ...older].map(erasure => [erasure.height, erasure]))

    return [...byHeight.values()].filter(erasure => !isMerged(erasure)).sort((a, b) => a.height - b.height)
  }

  /**
   * Like `list`, but the older requests are one entry with all their heights, which comes last. The nodes needn't read
   * the catalog's blocks for it. @internal
   */
  async summary (signal: AbortSignal | undefined): Promise<Erasure[]> {
    return await allErasures(async after => await this.#page(after, signal))
  }

  /**
   * Returns the erasures that are due, in the order in which they became due. The list ends where a majority of the
   * stream's shards no longer agrees on it, because a single malicious node could invent an erasure.
   *
   * @throws {BusyError} if too few nodes answer @internal
   */
  async confirmedDue (signal: AbortSignal): Promise<Erasure[]> {
    const { stream } = this.#context
    const { lists, needed } = await erasureVotes(this.#context, signal)
    if (lists.length < needed) {
      throw new BusyError(
        `${formatCount(lists.length, 'node lists', 'nodes list')} the erasures of stream ${stream}. It takes ${needed}`
      )
    }

    return commonStart(lists.map(dueOf), needed)
  }

  /** Asks every node for a signed statement that it has destroyed all data that is due. */
  async report (options: CallOptions = {}): Promise<ErasureReport> {
    return (await this.#survey(SIGNAL_OPTIONS.erasureReport.of(options).signal)).report
  }

  /**
   * Waits until all requested erasures are due, and every node of the cluster has destroyed the data. It also waits for
   * nodes that are down. Call `report` to see which nodes these are.
   *
   * @throws {InvalidArgumentError} naming the remedy, if data is left that only an operator can remove
   */
  async gone (options: GoneOptions = {}): Promise<ErasureReport> {
    const { calls, options: { clock } } = this.#context
    const { onProgress, signal } = GONE_OPTIONS.of(options)

    return await calls.run(signal, async signal => {
      while (true) {
        try {
          const listed = (await this.#listedByAny(signal)).filter(({ due, canceled }) =>
            due == null && canceled == null
          )
          const pending = [...new Map(listed.map(erasure => [erasure.height, erasure])).values()]
          const { report, isWorking } = pending.length > 0 ? {} : await this.#survey(signal)
          if (report?.missing.length === 0) {
            return report
          }
          const stuck = report?.missing.find(({ reason }) => reason.includes(NEEDS_OPERATOR))
          if (stuck != null) {
            throw new InvalidArgumentError(`The erasure can't be completed yet: node ${stuck.peerId} ${stuck.reason}`)
          }
          onProgress?.({ pending, missing: report?.missing ?? [] })
          if (isWorking != null) {
            // Only one unfinished node is polled, because asking all nodes for statements every second would delay
            // their writers.
            let asked = 0
            do {
              await pause(clock, ASK_EVERY_MS, signal)
            } while (++asked < ASKS_PER_REPORT && await isWorking())
            continue
          }
        } catch (err) {
          if (!(err instanceof CatenaryError && err.retryable)) {
            throw err
          }
        }
        await pause(clock, ASK_EVERY_MS, signal)
      }
    })
  }

  /**
   * Returns the height of the block with this token, even if the block is already erased. It fails for a trimmed block.
   * `Stream.heightOf` can't be used, because for a trimmed block it returns the first height that is kept, and the
   * wrong block would be erased.
   *
   * @internal
   */
  async heightOf (token: string, signal: AbortSignal | undefined): Promise<Height> {
    return await this.#blocks.fetch(token, { signal }).then(({ height }) => height, (err: unknown) => {
      if (err instanceof ErasedError) {
        return err.height
      }
      throw err
    })
  }

  /**
   * Asks all nodes for their statements, and returns the report. If a node states that it still has erased data,
   * `isWorking` is a function that asks this node again.
   */
  async #survey (
    signal: AbortSignal | undefined
  ): Promise<{ readonly report: ErasureReport, readonly isWorking: (() => Promise<boolean>) | undefined }> {
    const due = (await this.#listedByAny(signal)).reduce((last, erasure) => Math.max(last, erasure.due ?? -1), -1)
    const known = await this.#reports.once(signal)
    // The client may also know nodes that have left the cluster. So a node that doesn't answer only counts as missing
    // if another node lists it as a member.
    const cells = known.flatMap(({ status }) => status?.nodes ?? [])
    const members = new Set(cells.map(({ peerId }) => peerId))
    const reports = known.filter(({ peerId, status }) => status != null || members.has(peerId))
    const cluster = reports.find(({ status }) => status != null)!.status!.cluster
    const statements: NodeStatement[] = []
    const missing: Array<ErasureReport['missing'][number]> = []
    let isWorking: (() => Promise<boolean>) | undefined

    await Promise.all(reports.map(async ({ peerId, addresses, error }) => {
      const ask = async (): Promise<NodeStatement> => await this.#statementOf({ peerId, addresses }, cluster, signal)
      try {
        if (error != null) {
          throw error
        }
        const statement = await ask()
        if (statement.left.length > 0) {
          missing.push({ peerId, reason: `still has data in ${statement.left.join(', ')}` })
          // An error ends the polling. The next full report then names that error.
          isWorking = async () =>
            await ask().then(({ left }) => left.length > 0 && !left.join().includes(NEEDS_OPERATOR), () => false)
        } else if (statement.asOf > due) {
          statements.push(statement)
        } else {
          missing.push({ peerId, reason: "doesn't know yet" })
        }
      } catch (err) {
        signal?.throwIfAborted()
        missing.push({ peerId, reason: (err as Error).message })
      }
    }))
    const removed = [...new Set(statements.flatMap(({ removed }) => removed))]
    const finished = new Set(statements.map(({ peerId }) => hostAmong(cells, peerId)))
    for (const { peerId } of missing) {
      finished.delete(hostAmong(cells, peerId))
    }

    return { report: { statements, nodes: finished.size, finished: [...finished], missing, removed }, isWorking }
  }

  async #statementOf (peer: PeerAddresses, cluster: StreamId, signal: AbortSignal | undefined): Promise<NodeStatement> {
    const { connector, metadata, stream, options: { clock, requestTimeoutMs } } = this.#context
    const nonce = clock.randomHex(NONCE_BYTES)
    const signed = await metadata.nodeHealth.ask(
      peer,
      requestTimeoutMs,
      signal,
      async signal => connector.stateErased(peer, { stream, nonce }, signal)
    )
    const expected = { cluster, peerId: peer.peerId, stream, nonce }

    return { ...await readErasureStatement(signed, expected, connector.verify), signed }
  }

  /**
   * Returns every erasure that any node lists, once for each node that lists it. Asking only one node isn't enough,
   * because a malicious node could hide an unfinished erasure.
   */
  async #listedByAny (signal: AbortSignal | undefined): Promise<Erasure[]> {
    const lists = await erasuresAt(this.#context, this.#context.metadata.peers.map(({ peerId }) => peerId), signal)

    // If no node has answered, `summary` retries, or throws an error that explains why.
    return lists.length === 0 ? await this.summary(signal) : lists.flat()
  }

  async #page (
    after: Height,
    signal: AbortSignal | undefined,
    selection: Pick<ListErasuresRequest, 'merged'> = {}
  ): Promise<readonly Erasure[]> {
    const { connector, stream } = this.#context

    return await askAnyNode(
      this.#context,
      'list the erasures',
      signal,
      async (peer, signal) => await connector.listErasures(peer, { stream, after, ...selection }, signal)
    )
  }
}

/** Returns the erasures that are due, in the order in which they became due. */
export function dueOf (erasures: readonly Erasure[]): Erasure[] {
  return erasures.filter(erasure => erasure.due != null).sort((a, b) => a.due! - b.due!)
}

/** Returns the longest prefix that at least `needed` of the lists have in common. */
export function commonStart (lists: ReadonlyArray<readonly Erasure[]>, needed: number): Erasure[] {
  const common: Erasure[] = []
  for (let agreeing = lists;;) {
    const alike = new Map<string, Array<readonly Erasure[]>>()
    for (const list of agreeing.filter(({ length }) => length > common.length)) {
      const key = JSON.stringify(list[common.length])
      alike.set(key, [...alike.get(key) ?? [], list])
    }
    const most = [...alike.values()].sort((a, b) => b.length - a.length)[0]
    if (most == null || most.length < needed) {
      return common
    }
    common.push(most[0]![common.length]!)
    agreeing = most
  }
}
