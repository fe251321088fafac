/**
 * Uploads, verifies and deletes the objects of individual segments. Any number of nodes may do that concurrently, and
 * may crash at any point, because of two rules. No key is ever written twice, and an object is only deleted as
 * superseded after its replacement has been verified.
 */
import { ArchivedSegment, ObjectGoneError } from '../store/archived-segment.js'
import { listSegment, sealNameOf, segmentPrefix, supersedes } from '../store/layout.js'
import { replacementLock } from '../store/retained.js'
import { writeSealPages } from '../store/seal-pages.js'
import { framesOfStore, writeSegmentObject } from '../store/write-segment-object.js'
import { paceBetweenAppends } from '../../../actors/maintenance/pace.js'
import { ArchiveDamagedError, BusyError, CatenaryError } from '../../../base/errors.js'
import { bytesEqual } from '../../../chain/index.js'
import { ArchiveEvidence } from './archive-evidence.js'
import type { SegmentObject } from '../store/layout.js'
import type { ObjectLock, ObjectStore, Removal } from '../store/object-store.js'
import type { Certificate, CertifiedSeal, DescribedSegment, HeightRange, StreamId } from '../../../chain/index.js'
import type { ArchiveClaim } from './archive-claim.js'
import type { ArchiveRuntime } from './archive-runtime.js'

/**
 * If a segment has this many invalid objects, the store evidently damages what it receives, so the segment isn't
 * uploaded again.
 */
const INVALID_MAX = 3
/** how long after a failed request the store may still complete it, in ms */
export const LATE_MS = 60_000

/** A sealed segment in its stream's current chain. */
export interface CertifiedSegment extends DescribedSegment {
  readonly number: number
  readonly certificate: Certificate
}

/** A segment without a valid object, or with an invalid one that can't be replaced. */
export interface DamagedSegment {
  readonly stream: StreamId
  readonly number: number
  readonly reason: string
}

export class SegmentObjects {
  readonly evidence: ArchiveEvidence
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #claim: ArchiveClaim
  readonly #signal: AbortSignal
  readonly #paceCheck: (bytes: number) => Promise<void>
  readonly #paceUpload: (bytes: number) => Promise<void>
  readonly #paceRead: (bytes: number) => Promise<void>
  /** the damaged segments, by the prefix of their objects */
  readonly #damaged = new Map<string, DamagedSegment>()
  readonly #settling = new Map<string, Promise<void>>()
  readonly #uploads = new Set<{ readonly stream: StreamId, readonly done: Promise<unknown> }>()
  /** when an upload of each stream last failed */
  readonly #failedMs = new Map<StreamId, number>()

  constructor (runtime: ArchiveRuntime, store: ObjectStore, claim: ArchiveClaim, signal: AbortSignal) {
    this.#runtime = runtime
    this.#store = store
    this.#claim = claim
    this.#signal = signal
    this.evidence = new ArchiveEvidence(runtime, store, claim)
    const { storage, clock, nodeOptions: { archiveBytesPerSecond: bytesPerSecond } } = runtime
    this.#paceCheck = paceBetweenAppends({ bytesPerSecond: 2 * bytesPerSecond, storage, clock, signal })
    this.#paceUpload = paceBetweenAppends({ bytesPerSecond, storage, clock, signal })
    this.#paceRead = paceBetweenAppends({ bytesPerSecond, storage, clock, signal })
    runtime.events.on('archive:damaged', damaged => {
      this.#damaged.set(segmentPrefix(damaged.stream, damaged.number), damaged)
    })
  }

  /** the segments that this node has found damaged or missing, except those that were trimmed since */
  get damaged (): DamagedSegment[] {
    const { segments } = this.#runtime
    for (const [prefix, { stream, number }] of this.#damaged) {
      if (!segments.has(stream) || segments.isTrimmed(stream, number)) {
        this.#damaged.delete(prefix)
      }
    }

    return [...this.#damaged.values()]
  }

  /** Records that a listing lacks an archived segment. */
  noteMissing (stream: StreamId, number: number): void {
    this.#damaged.set(segmentPrefix(stream, number), { stream, number, reason: 'it has no object' })
  }

  /**
   * Returns a sealed segment with its certificate.
   *
   * @throws {BusyError} if this node doesn't know its seal, or still has a history that a recovery has cut off
   */
  async certified (stream: StreamId, number: number): Promise<CertifiedSegment> {
    const { catalog, sealHistory, sealedSegments, segments } = this.#runtime
    const isLast = number >= Math.max(segments.newest(stream)?.number ?? 0, catalog.archivedBelow(stream))
    await sealHistory.fill(stream, isLast ? number : number + 1, this.#signal)
    const segment = await sealHistory.segment(stream, number, this.#signal)
    const certificate = isLast
      ? (await sealedSegments.readRecord(segment.segment))?.certificate
      : (await sealHistory.list(stream, number, 1))[0]?.certificate
    const { recovery, seal } = catalog.lastRecoveryOf(stream) ?? {}
    const isCurrent = (hash: Uint8Array): boolean =>
      recovery == null || number < recovery.number ||
      (number === recovery.number
        ? bytesEqual(hash, seal!.certificate.hash)
        : segment.descriptor.baseHeight >= recovery.resumeAt)
    if (certificate == null || !isCurrent(certificate.hash)) {
      throw new BusyError(`The seal of segment ${number} of stream ${stream} isn't known on this node yet`)
    }

    return { ...segment, number, certificate }
  }

  /** Uploads this node's copy, unless the segment has an object. */
  async ensureUploaded (segment: CertifiedSegment): Promise<void> {
    await this.evidence.ensureLink(segment.stream, this.#signal)
    if (!await this.isUploaded(segment)) {
      await this.#upload(segment)
    }
  }

  /**
   * Returns true if a segment has an object, which may be invalid. It throws unless this node may write to the archive.
   */
  async isUploaded (segment: CertifiedSegment): Promise<boolean> {
    await this.#claim.confirmWritable(this.#signal)

    return (await this.#list(segment, false)).length > 0
  }

  /**
   * Makes sure that a segment has a valid object without data that is due for erasure, and deletes the objects that the
   * valid one supersedes. It reads the whole object, and uploads a new one if necessary. A locked object keeps such
   * data until its lock ends: it couldn't be deleted, so a new object would only be one more locked copy.
   *
   * @param versions - also delete the earlier versions that the bucket keeps
   * @throws {ArchiveDamagedError} if there is no valid object, and this node can't upload one
   */
  async settle (segment: CertifiedSegment, versions = false): Promise<void> {
    const { stream, number } = segment
    // Calls for the same segment run one at a time, so that this node's jobs don't repeat each other's uploads.
    const prefix = segmentPrefix(stream, number)
    while (this.#settling.has(prefix)) {
      await this.#settling.get(prefix)
    }
    const done = this.#settle(segment, versions).finally(() => this.#settling.delete(prefix))
    this.#settling.set(prefix, done.catch(() => {}))
    try {
      await done
      this.#damaged.delete(prefix)
    } catch (err) {
      const isWaiting = err instanceof NoObjectError && number >= this.#runtime.catalog.archivedBelow(stream)
      if (err instanceof ArchiveDamagedError && !(err instanceof ObjectGoneError) && !isWaiting) {
        if (!this.#damaged.has(prefix)) {
          this.#runtime.log.error('could not verify segment %d of %s in the archive: %e', number, stream, err)
        }
        this.#damaged.set(prefix, { stream, number, reason: err.reason })
      }
      throw err
    }
  }

  async #settle (segment: CertifiedSegment, versions: boolean): Promise<void> {
    await this.#claim.confirmWritable(this.#signal)
    await this.evidence.ensureLink(segment.stream, this.#signal)
    const listed = await this.#list(segment, versions)
    const invalid: Array<{ readonly object: SegmentObject, readonly err: ArchiveDamagedError }> = []
    let best: ArchivedSegment | undefined
    for (const object of listed.filter(({ version }) => version == null)) {
      try {
        best = await this.verified(segment, object)
        break
      } catch (err) {
        if (!(err instanceof ArchiveDamagedError) || err instanceof ObjectGoneError) {
          throw err
        }
        invalid.push({ object, err })
      }
    }

    const nowMs = this.#runtime.clock.nowMicros() / 1000
    const hasErased = best != null && best.notErased(this.dueIn(segment)).length > 0
    const lock = hasErased ? await this.#store.lockOf(best!.object, { signal: this.#signal }) : undefined
    const isLocked = lock != null && lock.untilMs > nowMs
    // Readers would try an invalid object first if it has the same form (number of erased blocks) as the best one. It
    // may also hold erased data.
    const isShadowed = invalid.some(({ object }) => object.form === best?.object.form)
    if (best == null || isShadowed || (hasErased && !isLocked)) {
      const hasSource = best != null || this.#runtime.sealedSegments.serves(segment.segment)
      if (!hasSource || invalid.length >= INVALID_MAX) {
        throw invalid[0]?.err ?? noObjectError(segment)
      }
      best = await this.verified(segment, await this.#upload(segment, best, replacementLock(lock, nowMs)))
    }
    await this.removeSuperseded(best.object, listed)
  }

  /** Reads a whole object. @throws {ArchiveDamagedError} unless it is valid */
  async verified (segment: CertifiedSegment, object: SegmentObject): Promise<ArchivedSegment> {
    const archived = await this.open(segment, object)
    const { clock } = this.#runtime
    await archived.verify({ due: this.dueIn(segment), pace: this.#paceRead, clock, signal: this.#signal })

    return archived
  }

  /**
   * Reads an object's footer. If the object lacks data whose erasure this node doesn't know, it also catches up with
   * the catalog.
   */
  async open (segment: CertifiedSegment, object: SegmentObject): Promise<ArchivedSegment> {
    const archived = await ArchivedSegment.open(this.#store, object, segment, this.#runtime.verify, {
      signal: this.#signal
    })
    if (archived.notDue(this.dueIn(segment)).length > 0) {
      await this.#claim.confirm(this.#signal)
    }

    return archived
  }

  /** Deletes the listed objects that `valid` supersedes. */
  async removeSuperseded (valid: SegmentObject, listed: readonly SegmentObject[]): Promise<void> {
    for (const key of new Set(listed.filter(object => supersedes(valid, object)).map(({ key }) => key))) {
      await this.remove(key)
    }
  }

  async remove (key: string): Promise<Removal> {
    await this.#claim.confirmDeletable(this.#signal)

    return await this.#store.remove(key, { signal: this.#signal })
  }

  /**
   * Checks the footer and one random chunk of a segment's object, before this node deletes its copy. If anything is
   * unusual, `settle` verifies the whole object.
   */
  async confirmArchived (segment: CertifiedSegment): Promise<void> {
    await this.#claim.confirmWritable(this.#signal)
    const [object, other] = await this.#list(segment, false)
    if (object != null && other == null && !this.#damaged.has(segmentPrefix(segment.stream, segment.number))) {
      try {
        const archived = await this.open(segment, object)
        await archived.verifySample(this.#runtime.clock, { due: this.dueIn(segment), signal: this.#signal })
        return
      } catch (err) {
        if (!(err instanceof ArchiveDamagedError)) {
          throw err
        }
      }
    }
    await this.settle(segment)
  }

  /**
   * Makes sure that the archive's pages of seals have the seals of all of the stream's segments with numbers less than
   * `before`.
   */
  async writeSeals (stream: StreamId, before: number): Promise<void> {
    const { clock } = this.#runtime
    if (before > 0) {
      await this.#claim.confirmWritable(this.#signal)
      await this.certified(stream, before - 1)
      await writeSealPages(this.#store, {
        stream,
        before,
        seals: async (from, limit) => await this.#seals(stream, from, limit),
        clock,
        signal: this.#signal
      })
    }
  }

  /**
   * Returns this node's seals from a number on. A node may hold a recovered segment without the next one, and then only
   * has the recovery's seal in the catalog.
   */
  async #seals (stream: StreamId, from: number, limit: number): Promise<CertifiedSeal[]> {
    const { catalog, sealHistory } = this.#runtime
    const seals = await sealHistory.list(stream, from, limit)
    const last = catalog.lastRecoveryOf(stream)

    return seals.length < limit && last?.recovery.number === from + seals.length ? [...seals, last.seal] : seals
  }

  /**
   * Resolves once every upload that this node has started for a stream has ended, and can no longer create an object.
   */
  async uploadsEnded (stream: StreamId): Promise<void> {
    const { clock } = this.#runtime
    await Promise.allSettled(
      [...this.#uploads].filter(upload => upload.stream === stream).map(async ({ done }) => {
        await done
      })
    )
    const waitMs = (this.#failedMs.get(stream) ?? -Infinity) + LATE_MS - clock.nowMs()
    if (waitMs > 0) {
      await clock.delay(waitMs, this.#signal)
    }
  }

  /**
   * Uploads a segment without the data whose erasure is due. The frames come from this node's copy, or, if this node
   * has none, from `valid`, an existing object of the segment that was verified.
   */
  async #upload (segment: CertifiedSegment, valid?: ArchivedSegment, lock?: ObjectLock): Promise<SegmentObject> {
    const { catalog, sealedSegments, scrubber, clock } = this.#runtime
    const { stream, certificate } = segment
    const signal = this.#signal
    await this.#claim.confirmWritable(signal)
    const isLocal = valid == null || sealedSegments.serves(segment.segment)
    let isSending = false
    const done = writeSegmentObject(this.#store, {
      segment,
      genesisBytes: catalog.genesisOf(stream) ?? new Uint8Array(0),
      certificate,
      frames: () =>
        isLocal
          ? framesOfStore(async () => await sealedSegments.store(segment.segment))
          : valid.frames({ clock, signal }),
      due: this.dueIn(segment),
      lock,
      paceCheck: this.#paceCheck,
      pace: async bytes => {
        isSending = true
        await this.#paceUpload(bytes)
      },
      clock,
      signal
    })
    const upload = { stream, done }
    this.#uploads.add(upload)
    try {
      return await done
    } catch (err) {
      if (isSending) {
        this.#failedMs.forEach((atMs, other) => atMs < clock.nowMs() - LATE_MS && this.#failedMs.delete(other))
        this.#failedMs.set(stream, clock.nowMs())
      }
      if (isLocal && err instanceof CatenaryError && !err.retryable) {
        scrubber.reportDamage(segment.segment)
      }
      throw err
    } finally {
      this.#uploads.delete(upload)
    }
  }

  /** Lists a segment's objects, the best first. It leaves out objects with another seal, whose history was cut off. */
  async #list ({ stream, number, certificate }: CertifiedSegment, versions: boolean): Promise<SegmentObject[]> {
    const { objects } = await listSegment(this.#store, stream, number, { versions, signal: this.#signal })

    return objects.filter(({ seal }) => seal === sealNameOf(certificate.hash))
  }

  /** Returns the heights of a segment whose erasure is due. */
  dueIn ({ stream, descriptor, certificate }: CertifiedSegment): readonly HeightRange[] {
    const range = { from: descriptor.baseHeight, to: certificate.end }

    return descriptor.settings.erasable === true ? this.#runtime.catalog.erasedIn(stream, range) : []
  }
}

class NoObjectError extends ArchiveDamagedError {}

function noObjectError ({ stream, number, descriptor, certificate }: CertifiedSegment): NoObjectError {
  return new NoObjectError(
    `${segmentPrefix(stream, number)}*`,
    'it has no object',
    descriptor.baseHeight,
    certificate.end
  )
}
