/**
 * Uploads what an auditor needs besides segments: the proofs that tie each partition to its stream (links), and this
 * node's signed statements of erasures.
 */
import { evidenceKeyOf, listEvidence } from '../store/layout.js'
import { withDeadline } from '../../../base/deadline.js'
import { ArchiveDamagedError, BusyError, StreamUnavailableError } from '../../../base/errors.js'
import {
  bytesEqual,
  digestOfErasures,
  encodeErasureFile,
  encodePartitionLink,
  NONCE_BYTES,
  readErasureFile,
  readErasureStatement
} from '../../../chain/index.js'
import { forgetPurged } from '../../../actors/runtime/forget-purged.js'
import { dueErasureAt } from '../../../node/services/erasures.js'
import type { ObjectStore } from '../store/object-store.js'
import type { StreamId } from '../../../chain/index.js'
import type { ArchiveClaim } from './archive-claim.js'
import type { ArchiveRuntime } from './archive-runtime.js'

/**
 * How long the upload of a segment waits for the upload of its partition's link, in ms. The link proves which stream
 * the partition belongs to.
 */
const LINK_TIMEOUT_MS = 5_000
/** A file of erasures is no longer replaced once it has this many bytes. */
const STATEMENT_BYTES_FULL = 256 * 1024

/** A node's file of erasures. It lists those with the places `[from, to)` in the order in which they became due. */
interface StatementFile {
  readonly key: string
  readonly bytes: number
  readonly lastDue: number
  readonly from: number
  readonly to: number
}

export class ArchiveEvidence {
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #claim: ArchiveClaim
  readonly #linked = new Set<StreamId>()

  constructor (runtime: ArchiveRuntime, store: ObjectStore, claim: ArchiveClaim) {
    this.#runtime = runtime
    this.#store = store
    this.#claim = claim
    forgetPurged(runtime.events, this.#linked)
  }

  /**
   * Uploads the link that proves which stream a partition belongs to, unless the archive has it. Partition 0 needs no
   * link. A failure is only logged, because it must not stop the archiving.
   */
  async ensureLink (stream: StreamId, signal: AbortSignal): Promise<void> {
    const { catalog, client, clock, log } = this.#runtime
    const whole = catalog.byStream(stream)?.genesis.partitionOf
    if (whole == null || this.#linked.has(stream)) {
      return
    }
    await withDeadline(
      clock,
      LINK_TIMEOUT_MS,
      { signal, late: () => new StreamUnavailableError(whole) },
      async signal => {
        const isMissing = (await listEvidence(this.#store, stream, 'links', { signal })).length === 0
        const link = isMissing ? await (await client.openPartition(stream, { signal })).link(signal) : undefined
        if (link != null) {
          await this.#put(evidenceKeyOf(stream, 'links', '', clock), encodePartitionLink(link), signal)
        }
        this.#linked.add(stream)
      }
    ).catch((err: unknown) => {
      log('could not archive the link of partition %s, will retry: %e', stream, err)
    })
  }

  /**
   * Makes sure that the archive has this node's signed statements of all due erasures of a stream. Each new file
   * replaces the node's last one, until that is full. So an erasure uploads little, however many there were before.
   */
  async ensureStatement (stream: StreamId, signal: AbortSignal): Promise<void> {
    const { self, catalog, services, verify, clock } = this.#runtime
    const own = (await listEvidence(this.#store, stream, 'erasures', { signal }))
      .flatMap(({ key, bytes }) => key.includes(self) ? { key, bytes, ...erasuresInName(key) } : [])
    const genesisBytes = catalog.genesisOf(stream)
    const lastDue = catalog.lastDue.get(stream)
    if (genesisBytes == null || own.some(file => file.lastDue === lastDue)) {
      return
    }
    const signed = await services.admin.stateErased({ stream, nonce: clock.randomHex(NONCE_BYTES) }, self)
    const statement = { ...await readErasureStatement(signed, {}, verify), signed }
    const count = catalog.dueErasures.countBelow(stream, statement.asOf)
    const last = own.toSorted((a, b) => a.to - b.to).at(-1)
    const continued = await this.#continued(last, stream, count, signal)
    const from = continued?.from ?? 0
    const erasures = Array.from({ length: count - from }, (_, at) => dueErasureAt(catalog, stream, from + at))
    const earlierDigest = continued?.digest
    // After a restore from older disks, the last file can be of erasures that the catalog no longer has.
    const isWhole = bytesEqual(digestOfErasures(erasures, earlierDigest), statement.erasuresDigest)
    if (!isWhole) {
      await this.#removeAll(own, signal)
      throw new BusyError(`The archive's statements of stream ${stream} were of another history, and are written again`)
    }
    // The file needs no seals, because its readers take the seals from the archive.
    const file = encodeErasureFile([{ genesisBytes, seals: [], earlierDigest, erasures, statements: [statement] }])
    await this.#put(evidenceKeyOf(stream, 'erasures', `${self}-${lastDue}-${from}-${count}-`, clock), file, signal)
    await this.#removeAll(own.filter(file => file.from >= from), signal)
  }

  /**
   * Returns with which erasure the next file begins, and the running hash of those before it. Returns undefined if it
   * has to list all of them.
   */
  async #continued (
    last: StatementFile | undefined,
    stream: StreamId,
    count: number,
    signal: AbortSignal
  ): Promise<{ readonly from: number, readonly digest: Uint8Array | undefined } | undefined> {
    const isFull = last != null && last.bytes >= STATEMENT_BYTES_FULL
    if (last == null || last.to > count || (last.from === 0 && !isFull)) {
      return undefined
    }
    const bytes = await this.#store.get(last.key, { signal }) ?? new Uint8Array(0)
    const [evidence] = await readErasureFile(bytes, this.#runtime.verify).catch(() => [/* it is replaced */])
    if (evidence?.statements[0]!.stream !== stream) {
      return undefined
    }

    return isFull
      ? { from: last.to, digest: evidence.statements[0].erasuresDigest }
      : { from: last.from, digest: evidence.earlierDigest }
  }

  async #removeAll (files: readonly StatementFile[], signal: AbortSignal): Promise<void> {
    for (const { key } of files) {
      await this.#claim.confirmDeletable(signal)
      await this.#store.remove(key, { signal })
    }
  }

  async #put (key: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.#claim.confirmWritable(signal)
    await this.#store.put(key, bytes, { signal })
    if (!bytesEqual(await this.#store.get(key, { signal }) ?? new Uint8Array(0), bytes)) {
      await this.#store.remove(key, { signal })
      throw new ArchiveDamagedError(key, 'the store has not returned what was written')
    }
  }
}

function erasuresInName (key: string): Pick<StatementFile, 'lastDue' | 'from' | 'to'> {
  const [lastDue = -1, from = 0, to = 0] = /-(\d+)-(\d+)-(\d+)-\w+\.json$/.exec(key)?.slice(1).map(Number) ?? []

  return { lastDue, from, to }
}
