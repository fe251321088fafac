/**
 * Seals open segments once their first block is old enough, because only sealed segments can be uploaded. Each master
 * does that for its own streams.
 */
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { BusyError } from '../../../base/errors.js'
import { SealReason } from '../../../chain/index.js'
import { policyOf } from './archive-runtime.js'
import { ShardSelection } from '../../../actors/runtime/shard-selection.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Timestamp } from '../../../chain/index.js'
import type { ArchiveRuntime } from './archive-runtime.js'

const SCHEDULE = { everyMs: 1_000, concurrency: 4, retry: { firstMs: 1_000, maxMs: 60_000 } }
const CONFIRM_TIMEOUT_MS = 5_000

export class ArchiveRoller extends KeyedJob<SegmentOwner> {
  readonly #runtime: ArchiveRuntime
  /** caches the time of each open segment's first block, so that the files of idle streams aren't read again */
  readonly #beganAt = new WeakMap<SegmentOwner, Timestamp | undefined>()
  /** the masters of segments that have blocks */
  readonly #written: ShardSelection<SegmentOwner>

  constructor (runtime: ArchiveRuntime) {
    super('sealing for the archive', SCHEDULE, runtime)
    this.#runtime = runtime
    this.#written = new ShardSelection(
      runtime,
      ({ role, store, descriptor }) => role === 'master' && store.end > descriptor.baseHeight
    )
  }

  protected due (): SegmentOwner[] {
    const { catalog } = this.#runtime

    return catalog.archive.enabled ? this.#written.owners().filter(owner => this.#isDue(owner)) : []
  }

  protected async work (owner: SegmentOwner): Promise<WorkOutcome> {
    if (this.#isDue(owner)) {
      await owner.sealEarly(SealReason.archiving)
    }

    return 'done'
  }

  protected describe ({ segment }: SegmentOwner): string {
    return `seal segment ${segment} for the archive`
  }

  #isDue (owner: SegmentOwner): boolean {
    const { stream, store, descriptor: { baseHeight } } = owner
    if (owner.role !== 'master' || owner.sealing.isOn || owner.certificate != null || store.end === baseHeight) {
      return false
    }
    const { mode, archiveAfterMs } = policyOf(this.#runtime, stream)
    const beganAt = mode === 'on' ? this.#beganAt.get(owner) ?? store.frameAt(baseHeight)?.timestamp : undefined
    this.#beganAt.set(owner, beganAt)

    return beganAt != null && beganAt <= this.#runtime.clock.nowMicros() - archiveAfterMs * 1000
  }
}

/**
 * Seals a master's open segment unless it is empty. Returns a segment number such that all blocks that were
 * acknowledged so far are in segments with lower numbers.
 */
export async function sealForArchive (owner: SegmentOwner): Promise<number> {
  const { baseHeight, number } = owner.descriptor
  const end = await owner.confirm(CONFIRM_TIMEOUT_MS)
  if (owner.certificate != null) {
    throw new BusyError(`Stream ${owner.stream} is beginning its next segment`)
  }
  if (end === baseHeight) {
    return number
  }
  await owner.sealEarly(SealReason.archiving)

  return number + 1
}
