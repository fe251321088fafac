/**
 * The claim shows which cluster owns an archive. It is a random id that is both in the cluster's catalog and in the
 * store, as an empty object under `claims/`. A node only writes or deletes if the store has a claim, and the catalog
 * knows every claim there. So a mistyped bucket or an empty mount can't cause a loss. The claim is replaced every hour,
 * so that an old copy of the cluster, such as a restored snapshot, doesn't know the current one, and can only read.
 */
import { createMarker, readMarker } from '../store/layout.js'
import { isTemporary } from '../store/object-store.js'
import { unlessAborted } from '../../../base/abort.js'
import { withDeadline } from '../../../base/deadline.js'
import { ArchiveUnavailableError, InvalidArgumentError } from '../../../base/errors.js'
import type { ObjectStore } from '../store/object-store.js'
import type { ArchiveRuntime } from './archive-runtime.js'

const CLAIMS = 'claims/'
const RENEW_EVERY_MS = 60 * 60_000
/** how long a valid result of listing the claims is reused for reads and writes, in ms. Deletions list them again */
const LISTED_FOR_MS = 10_000
/**
 * how long the bucket's lifecycle rules are cached, in ms. That is safe, because a bucket applies new rules only after
 * hours
 */
const RULES_FOR_MS = 10 * 60_000
/**
 * The maximum number of objects that are listed under `claims/`. A cluster has only one or two claims, so a longer
 * listing must include files that aren't claims.
 */
const LISTED_MAX = 256
/** how long `keepsVersions` waits for the store, in ms. It is short, because a status request waits for the result */
const VERSIONS_TIMEOUT_MS = 1_000

/** What a node has found under `claims/`. */
export interface ClaimCheck {
  readonly ids: readonly string[]
  /** why the claim is invalid; undefined if it is valid */
  readonly problem: string | undefined
}

export class ArchiveClaim {
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  #last: (ClaimCheck & { readonly atMs: number }) | undefined
  #rules: { readonly harmful: readonly string[] | undefined, readonly atMs: number } | undefined
  #versions: { readonly areKept: Promise<boolean>, readonly untilMs: number } | undefined

  constructor (runtime: ArchiveRuntime, store: ObjectStore) {
    this.#runtime = runtime
    this.#store = store
  }

  /** why the claim was invalid when it was last listed; undefined if it was valid, or wasn't listed yet */
  get problem (): string | undefined {
    return this.#last?.problem
  }

  /** Lists the claims now, and compares them with the current catalog. */
  async check (signal: AbortSignal): Promise<ClaimCheck> {
    const { catalog, catalogStream, clock, log } = this.#runtime
    const atMs = clock.nowMs()
    const ids = await this.#list(signal)
    // The catalog is read after the claims in the store were listed. A claim is recorded in the catalog before it is
    // written to the store, so the catalog then knows every listed claim that belongs to this cluster.
    await unlessAborted(catalogStream.catchUp(), signal)
    const unknown = ids.find(id => !catalog.archive.claims.includes(id))
    let problem: string | undefined
    if (ids.length === 0) {
      problem = 'it has no claim of this cluster. Check the location, and that all nodes share it'
    } else if (unknown != null) {
      problem =
        `another cluster, or a copy of this one, has claimed it (${CLAIMS}${unknown}). If that one is gone, run: catenary archive enable --take-over`
    }
    if (problem != null && problem !== this.problem && catalog.archive.enabled) {
      log.error('could not use the archive %s: %s', this.#store.location, problem)
    }
    this.#last = { ids, problem, atMs }

    return this.#last
  }

  /**
   * Reads the catalog to its end, and resolves if the claim is valid.
   *
   * @throws {ArchiveUnavailableError} if the claim is invalid, or the store fails
   */
  async confirm (signal: AbortSignal): Promise<void> {
    const { catalogStream, clock } = this.#runtime
    await unlessAborted(catalogStream.catchUp(), signal)
    const isRecent = this.#last != null && this.problem == null && clock.nowMs() - this.#last.atMs < LISTED_FOR_MS
    const { problem } = isRecent ? this.#last! : await this.check(signal)
    if (problem != null) {
      throw new ArchiveUnavailableError(this.#store.location, problem)
    }
  }

  /**
   * Checks the claim like `confirm`, and also throws if the archive is disabled. Call this before writing an object.
   */
  async confirmWritable (signal: AbortSignal): Promise<void> {
    await this.confirm(signal)
    this.#checkEnabled()
  }

  /**
   * Like `confirmWritable`, but never relies on an earlier listing. Call this before deleting an object, which a
   * cluster that has taken the archive over a moment ago may need.
   */
  async confirmDeletable (signal: AbortSignal): Promise<void> {
    const { problem } = await this.check(signal)
    if (problem != null) {
      throw new ArchiveUnavailableError(this.#store.location, problem)
    }
    this.#checkEnabled()
  }

  #checkEnabled (): void {
    if (!this.#runtime.catalog.archive.enabled) {
      throw new ArchiveUnavailableError(this.#store.location, 'it is disabled. Run: catenary archive enable')
    }
  }

  /** Returns the lifecycle rules that would destroy objects; undefined if the bucket's rules are unknown. */
  async harmfulRules (signal: AbortSignal, maxAgeMs = RULES_FOR_MS): Promise<readonly string[] | undefined> {
    const atMs = this.#runtime.clock.nowMs()
    if (this.#rules == null || atMs - this.#rules.atMs >= maxAgeMs) {
      this.#rules = { harmful: await this.#store.harmfulRules({ signal }), atMs }
    }

    return this.#rules.harmful
  }

  /**
   * Returns true if the store keeps earlier versions of overwritten and deleted objects, so that nodes can't destroy
   * objects permanently. As a test, it looks for an earlier version under `claims/`, where nodes have deleted objects
   * before. If the store doesn't answer promptly, the result is true.
   */
  async keepsVersions (signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#runtime
    const look = async (signal: AbortSignal): Promise<boolean> => {
      for await (const { version } of this.#store.list(CLAIMS, { versions: true, signal })) {
        if (version != null) {
          return true
        }
      }
      return false
    }
    if (this.#versions == null || clock.nowMs() >= this.#versions.untilMs) {
      const late = (): Error => new ArchiveUnavailableError(this.#store.location, "it hasn't answered in time")
      const areKept = withDeadline(clock, VERSIONS_TIMEOUT_MS, { signal, late }, look).catch(() => true)
      this.#versions = { areKept, untilMs: clock.nowMs() + RULES_FOR_MS }
    }

    return await this.#versions.areKept
  }

  /**
   * Prepares the bucket or directory as an archive, and claims it for this cluster. Returns the claim's id.
   *
   * @param takeOver - if true, claims that the catalog doesn't know are replaced, and the location is accepted even if
   *   it lacks the archive to which the cluster has already moved segments
   * @throws {InvalidArgumentError} if the location contains something else, or needs `takeOver` and that is false
   */
  async take (takeOver: boolean, signal: AbortSignal): Promise<string> {
    const { cluster, catalog, clock } = this.#runtime
    const { location } = this.#store
    const { ids, problem } = await this.check(signal)
    const isEmpty = await readMarker(this.#store, { signal }) == null
    if (isEmpty && !takeOver && [...catalog.allStreams.byId.keys()].some(stream => catalog.archivedBelow(stream) > 0)) {
      throw new InvalidArgumentError(
        `${location} has no archive, but this cluster has archived segments. Check the location, or copy the archive there. If it is lost, add --take-over`
      )
    }
    await createMarker(this.#store, { format: 'archive', cluster, signal })
    if (ids.length > 0 && problem != null && !takeOver) {
      throw new InvalidArgumentError(`The archive ${location} can't be enabled: ${problem}`)
    }
    // An object is written and deleted here, so that `keepsVersions` has a deleted version to look for even before the
    // claim is first replaced.
    const probe = `${CLAIMS}probe.${clock.randomHex(6)}.tmp`
    await this.#store.put(probe, new Uint8Array(0), { signal })
    await this.#store.remove(probe, { signal })

    return await this.#replace(ids, clock.randomHex(16), signal)
  }

  /**
   * Replaces a valid claim once it is an hour old, so that an older copy of the cluster doesn't know the current claim.
   */
  async renew (signal: AbortSignal): Promise<void> {
    const { catalog, clock } = this.#runtime
    const { ids, problem } = await this.check(signal)
    const { enabled, claims, claimedAt } = catalog.archive
    if (!enabled || problem != null) {
      return
    }
    if (ids.length > 1 || ids[0] !== claims.at(-1)) {
      // A renewal of the claim was interrupted, so it is finished with the same claim id. The catalog only keeps the
      // last few ids. If each failed attempt used a new id, the catalog would soon forget the claim that the store
      // still has.
      await this.#replace(ids, claims.at(-1)!, signal)
    } else if (Math.abs(clock.nowMicros() - claimedAt) >= RENEW_EVERY_MS * 1000) {
      await this.#replace(ids, clock.randomHex(16), signal)
    }
  }

  async #replace (listed: readonly string[], id: string, signal: AbortSignal): Promise<string> {
    const { catalog, catalogStream } = this.#runtime
    if (!catalog.archive.claims.includes(id)) {
      await unlessAborted(catalogStream.submit({ archiveClaimed: { id } }), signal)
    }
    if (!listed.includes(id)) {
      await this.#store.put(CLAIMS + id, new Uint8Array(0), { signal })
    }
    if (!(await this.#list(signal)).includes(id)) {
      throw new ArchiveUnavailableError(this.#store.location, `it doesn't list ${CLAIMS}${id}, which it has accepted`)
    }
    for (const other of listed.filter(other => other !== id)) {
      await this.#store.remove(CLAIMS + other, { signal })
    }

    return id
  }

  async #list (signal: AbortSignal): Promise<string[]> {
    const ids: string[] = []
    for await (const { key } of this.#store.list(CLAIMS, { signal })) {
      if (!isTemporary(key) && ids.push(key.slice(CLAIMS.length)) === LISTED_MAX) {
        break
      }
    }

    return ids
  }
}
