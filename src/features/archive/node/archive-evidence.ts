/**
 * Uploads what an auditor needs besides segments: the proofs that tie each partition to its stream (links), and this
 * node's signed statements of erasures.
 */
import { evidenceKeyOf, listEvidence } from '../store/layout.js'
import { withDeadline } from '../../../base/deadline.js'
import { ArchiveDamagedError, StreamUnavailableError } from '../../../base/errors.js'
import {
  bytesEqual,
  encodeErasureFile,
  encodePartitionLink,
  NONCE_BYTES,
  readErasureStatement
} from '../../../chain/index.js'
import { forgetPurged } from '../../../actors/runtime/forget-purged.js'
import type { ObjectStore } from '../store/object-store.js'
import type { StreamId } from '../../../chain/index.js'
import type { ArchiveClaim } from './archive-claim.js'
import type { ArchiveRuntime } from './archive-runtime.js'

/**
 * How long the upload of a segment waits for the upload of its partition's link, in ms. The link proves which stream
 * the partition belongs to.
 */
const LINK_TIMEOUT_MS = 5_000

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
   * Makes sure that the archive has this node's signed statement of all due erasures of a stream, and deletes the
   * node's earlier statements.
   */
  async ensureStatement (stream: StreamId, signal: AbortSignal): Promise<void> {
    const { self, catalog, services, verify, clock } = this.#runtime
    const label = `${self}-${catalog.lastDue.get(stream)}-`
    const own = (await listEvidence(this.#store, stream, 'erasures', { signal })).filter(({ key }) =>
      key.includes(self)
    )
    const genesisBytes = catalog.genesisOf(stream)
    if (genesisBytes == null || own.some(({ key }) => key.includes(label))) {
      return
    }
    const signed = await services.admin.stateErased({ stream, nonce: clock.randomHex(NONCE_BYTES) }, self)
    const statement = { ...await readErasureStatement(signed, {}, verify), signed }
    const erasures = catalog.erasuresOf(stream).filter(({ due }) => due != null && due < statement.asOf)
      .map(erasure => ({ ...erasure, ranges: erasure.runs }))
    // The file needs no seals, because its readers take the seals from the archive.
    const file = encodeErasureFile([{ genesisBytes, seals: [], erasures, statements: [statement] }])
    await this.#put(evidenceKeyOf(stream, 'erasures', label, clock), file, signal)
    for (const { key } of own) {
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
