/** Lists a partition's erasures, and collects the nodes' signed statements about them. */
import { pause } from '../../base/deadline.js'
import { BusyError, CatenaryError, InvalidArgumentError } from '../../base/errors.js'
import { abortSignal, callback, Options, text } from '../../base/options.js'
import {
  bytesEqual,
  describePlace,
  digestOfErasures,
  NONCE_BYTES,
  readErasureStatement,
  reportOf
} from '../../chain/index.js'
import { isMerged } from '../../protocols/admin/merged-erasure.js'
import { allDueErasures, allErasures, erasuresAt } from '../read/erasure-pages.js'
import { askAnyNode } from '../ask-any-node.js'
import { NodeReports } from './node-reports.js'
import type { OptionTable } from '../../base/options.js'
import type {
  ErasureEvidence,
  ErasureStatement,
  Height,
  HeightRange,
  JoinedReport,
  StreamId
} from '../../chain/index.js'
import type { Erasure, ListErasuresRequest } from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ClientContext } from '../client-context.js'
import type { CallOptions } from '../options.js'

export const REFERENCE_LENGTH_MAX = 64
/** pause between two requests for the nodes' statements, in ms */
const ASK_EVERY_MS = 1_000
/**
 * While a report is in progress, only one node that is still waiting is polled. After this many polls all nodes are
 * asked again, so that the caller sees the progress of the others.
 */
const ASKS_PER_REPORT = 10

/** How far erasures are: each place that has, or had, their data, as the nodes have signed it. */
export interface ErasureReport extends JoinedReport {
  /** the statements that the report is made of: one of each cell that has answered, for each partition */
  readonly statements: ReadonlyArray<ErasureStatement & { readonly signed: Uint8Array }>
}

export interface ReportOptions extends CallOptions {
  /** only reports on the erasures that were requested with this reference @default all erasures */
  readonly reference?: string | undefined
}

export interface GoneOptions extends ReportOptions {
  /** called with a partition's report whenever the nodes were asked and the wait continues; must not throw */
  readonly onProgress?: ((report: ErasureReport) => void) | undefined
}

const REPORT_TABLE = {
  reference: text(REFERENCE_LENGTH_MAX),
  signal: abortSignal
} satisfies OptionTable<ReportOptions>
const LIST_OPTIONS = new Options('erasures', { signal: abortSignal })
const REPORT_OPTIONS = new Options('erasures.report', REPORT_TABLE)
const GONE_OPTIONS = new Options(
  'erasures.gone',
  { ...REPORT_TABLE, onProgress: callback<(report: ErasureReport) => void>() } satisfies OptionTable<GoneOptions>
)

type NodeStatement = ErasureReport['statements'][number]

/** A report, and a function that asks one of its waiting nodes whether that node is still waiting. */
interface Survey {
  readonly report: ErasureReport
  readonly isWaiting: () => Promise<boolean>
}

/** The erasures of one partition, as far as they don't need its records. So the partition may be removed. */
export class ErasureReports {
  readonly #context: ClientContext & { readonly stream: StreamId }
  readonly #reports: NodeReports

  constructor (context: ClientContext & { readonly stream: StreamId }) {
    this.#context = context
    this.#reports = new NodeReports(context)
  }

  /**
   * Lists all erasures in the order of their requests. A canceled one is listed until the cluster has had at least
   * 8,192 later requests.
   */
  async list (options: CallOptions = {}): Promise<Erasure[]> {
    const { signal } = LIST_OPTIONS.of(options)
    const recent = (await this.summary(signal)).filter(erasure => !isMerged(erasure))
    // A request that became due between the two lists is in both.
    const byHeight = new Map([...recent, ...await this.#dueSince(0, signal)].map(one => [one.height, one]))

    return [...byHeight.values()].sort((a, b) => a.height - b.height)
  }

  /**
   * Like `list`, but its size doesn't grow with the stream's age. Only pending erasures have their ranges, and the
   * older requests are one entry, which comes last. @internal
   */
  async summary (signal: AbortSignal | undefined): Promise<Erasure[]> {
    return await allErasures(async after => await this.#page(after, signal))
  }

  /** Returns the number of erased records within a range of heights, as one node reports it. @internal */
  async countWithin (heights: HeightRange, signal: AbortSignal | undefined): Promise<number> {
    const erased = heights.from < heights.to ? await this.#page(0, signal, { heights }) : []

    return erased.reduce((sum, { records }) => sum + records, 0)
  }

  /** Returns true if an erasure was requested while the partition was removed. @internal */
  async wasErasedWhileRemoved (signal: AbortSignal | undefined): Promise<boolean> {
    return (await this.#page(0, signal, { whileRemoved: true })).length > 0
  }

  /** Returns the ids of all partitions of the purged stream that this one has belonged to. @internal */
  async purgedPartitions (signal: AbortSignal): Promise<readonly StreamId[]> {
    const { connector, stream } = this.#context

    return await askAnyNode(
      this.#context,
      'list the partitions',
      signal,
      async (peer, signal) => await connector.purgedPartitions(peer, { stream }, signal)
    )
  }

  /** Asks every node for its signed statement, and returns the report that these make together. */
  async report (options: ReportOptions = {}): Promise<ErasureReport> {
    return (await this.#survey(REPORT_OPTIONS.of(options))).report
  }

  /** Waits until no place is `waiting`, and returns the report. It may still need a person, or have kept data. */
  async settled (options: GoneOptions = {}): Promise<ErasureReport> {
    const { calls, options: { clock } } = this.#context
    const { onProgress, reference, signal } = GONE_OPTIONS.of(options)

    return await calls.run(signal, async signal => {
      while (true) {
        const survey = await this.#survey({ reference, signal }).catch((err: unknown) => {
          if (!(err instanceof CatenaryError && err.retryable)) {
            throw err
          }
        })
        if (survey != null && survey.report.state !== 'in progress') {
          return survey.report
        }
        if (survey != null) {
          onProgress?.(survey.report)
        }
        // Only one node is polled, because asking all nodes for statements every second would delay their writers.
        let asked = 0
        do {
          await pause(clock, ASK_EVERY_MS, signal)
        } while (++asked < ASKS_PER_REPORT && await survey?.isWaiting() === true)
      }
    })
  }

  /**
   * Returns a report's statements about this partition, with the erasures that they cover. The result has no chain.
   *
   * @throws {BusyError} if another erasure became due while the report was made
   */
  async evidence (report: ErasureReport, { signal }: CallOptions = {}): Promise<ErasureEvidence> {
    const statements = report.statements.filter(({ stream }) => stream === this.#context.stream)
    const asOf = Math.min(...statements.map(({ asOf }) => asOf))
    const covered = report.reference == null
      ? await this.#dueSince(0, signal)
      : await this.#dueWith(report.reference, signal)
    const erasures = covered.filter(({ due }) => due! < asOf)
    const digest = digestOfErasures(erasures)
    if (statements.length === 0 || !statements.every(({ erasuresDigest }) => bytesEqual(erasuresDigest, digest))) {
      throw new BusyError('The nodes have not stated the same erasures. Ask them for a new report')
    }

    return { genesisBytes: new Uint8Array(0), seals: [], erasures, statements }
  }

  /** Returns the request at a height in the catalog. */
  async requestAt (height: Height, signal: AbortSignal | undefined): Promise<Erasure> {
    const [erasure] = await this.#page(height - 1, signal)
    if (erasure?.due == null) {
      return erasure!
    }

    return (await this.#dueSince(erasure.due, signal)).find(due => due.height === height) ?? erasure
  }

  async #dueSince (since: Height, signal: AbortSignal | undefined): Promise<Erasure[]> {
    return await allDueErasures(since, async due => await this.#page(0, signal, { due }))
  }

  /** Returns those of the recent due erasures that have a reference, with their ranges. */
  async #dueWith (reference: string, signal: AbortSignal | undefined): Promise<Erasure[]> {
    const wanted = (await this.summary(signal))
      .filter(erasure => erasure.due != null && erasure.reference === reference && !isMerged(erasure))
    const heights = new Set(wanted.map(({ height }) => height))
    const since = wanted.reduce((first, { due }) => Math.min(first, due!), Infinity)

    return wanted.length === 0 ? [] : (await this.#dueSince(since, signal)).filter(({ height }) => heights.has(height))
  }

  /** Asks all nodes for their statements. Those of nodes that don't know the newest erasure yet are left out. */
  async #survey ({ reference, signal }: ReportOptions): Promise<Survey> {
    const newest = (await this.#listedByAny(signal))
      .reduce((last, erasure) => Math.max(last, erasure.due ?? (isMerged(erasure) ? -1 : erasure.height)), -1)
    const nodes = (await this.#reports.once(signal)).flatMap(node => node.status == null ? [] : [node])
    const { cluster } = nodes[0]!.status
    const ask = async (peer: PeerAddresses): Promise<NodeStatement> =>
      await this.#statementOf(peer, cluster, { reference, signal })
    const answers = await Promise.allSettled(nodes.map(ask))
    signal?.throwIfAborted()
    const statements = answers.flatMap(one => one.status === 'fulfilled' && one.value.asOf > newest ? [one.value] : [])
    if (statements.length === 0) {
      throw answers.find(answer => answer.status === 'rejected')?.reason ??
        new BusyError(`No node knows the newest erasure of stream ${this.#context.stream} yet`)
    }
    const waiting = nodes.find(({ peerId }) => statements.some(one => one.peerId === peerId && hasWaiting(one)))

    return {
      report: { ...reportOf(statements), statements },
      // An error ends the polling. The next full report then names the node.
      isWaiting: async () => waiting != null && await ask(waiting).then(hasWaiting, () => false)
    }
  }

  async #statementOf (
    { peerId, addresses }: PeerAddresses,
    cluster: StreamId,
    { reference, signal }: ReportOptions
  ): Promise<NodeStatement> {
    const { connector, metadata, stream, options: { clock, requestTimeoutMs } } = this.#context
    const peer = { peerId, addresses }
    const nonce = clock.randomHex(NONCE_BYTES)
    const signed = await metadata.nodeHealth.ask(
      peer,
      requestTimeoutMs,
      signal,
      async signal => connector.stateErased(peer, { stream, nonce, reference }, signal)
    )
    const statement = await readErasureStatement(signed, { cluster, peerId, stream, nonce }, connector.verify)
    if (statement.reference !== reference) {
      throw new BusyError(`The statement of ${peerId} is about another reference`)
    }

    return { ...statement, signed }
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
    selection: Pick<ListErasuresRequest, 'due' | 'heights' | 'whileRemoved'> = {}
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

/** Returns the report of a whole stream, given those of its partitions. */
export function joinedReport (reports: readonly ErasureReport[]): ErasureReport {
  const statements = reports.flatMap(({ statements }) => statements)

  return { ...reportOf(statements), statements }
}

/** @throws {InvalidArgumentError} naming each unfinished place, unless the report is done */
export function checkDone ({ name, state, places }: JoinedReport): void {
  if (state !== 'done') {
    const left = places.filter(place => place.state !== 'done').map(describePlace)
    throw new InvalidArgumentError(`The erasure in ${name} isn't done. ${left.join('. ')}`)
  }
}

function hasWaiting ({ places }: ErasureStatement): boolean {
  return places.some(({ state }) => state === 'waiting')
}

/**
 * Waits for the reports of all partitions, and repeats that until none has had to wait. While one partition waits,
 * another one whose report has already ended may get a further request.
 *
 * @param settleAll - waits for each partition, and passes the reports that are still in progress to its argument
 * @internal
 */
export async function settledTogether<T> (
  settleAll: (onProgress: (report: ErasureReport) => void) => Promise<T[]>,
  onProgress: ((report: ErasureReport) => void) | undefined
): Promise<T[]> {
  while (true) {
    let waits = 0
    const all = await settleAll(report => {
      waits++
      onProgress?.(report)
    })
    if (waits === 0 || all.length === 1) {
      return all
    }
  }
}
