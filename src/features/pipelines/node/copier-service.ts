/** Records and lists the streams to which pipelines and groups copy a stream. */
import { BusyError, InvalidArgumentError } from '../../../base/errors.js'
import { pipelineStreamName } from '../../../chain/index.js'
import { ensureCopier } from '../../../cluster/add-copier.js'
import type { StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { Core } from '../../../node/feature.js'
import type {
  AddCopierRequest,
  DerivedStreams,
  FenceCopiesRequest,
  FenceCopiesResponse,
  FindCopiesRequest
} from '../protocol/copies.pb.js'

/** how long a master waits for the commit of the blocks that it has accepted, and how often it looks, in ms */
const COMMIT_WAIT_MS = 1_000
const COMMIT_LOOK_MS = 20

export type CopierServiceOptions = Pick<
  Core,
  'access' | 'catalog' | 'catalogStream' | 'changeQuota' | 'clock' | 'shards'
>

export class CopierService {
  readonly #options: CopierServiceOptions

  constructor (options: CopierServiceOptions) {
    this.#options = options
  }

  /** Returns false if the source isn't a stream of this cluster. */
  async addCopier (copier: AddCopierRequest, caller: string): Promise<boolean> {
    const { access, catalog, catalogStream, changeQuota } = this.#options
    const { source, target, name } = copier
    await catalogStream.catchUp() // The source may be new, and the target may just have got partitions.
    if (catalog.byStream(source) == null) {
      return false
    }
    access.demand(caller, 'read', { stream: source })
    await ensureCopier(this.#options, copier, () => {
      // So a key can't add copiers faster than it can create pipelines.
      const own = ownStreamOf(catalog, copier)
      if (own == null) {
        throw new InvalidArgumentError(`Stream ${catalog.nameOf(target)} has no pipeline ${name}. Start it again`)
      }
      changeQuota.count(caller, own, own.name)
    })

    return true
  }

  /** Resolves once each copy of an erased record that this node accepts for a target is committed. */
  async fenceCopies ({ target }: FenceCopiesRequest): Promise<FenceCopiesResponse> {
    const { catalogStream, clock, shards } = this.#options
    await catalogStream.catchUp()
    const accepted = shards.tail(target)?.end ?? 0
    const isUncommitted = (): boolean => {
      const owner = shards.tail(target)
      return owner?.role === 'master' && owner.commitEnd < accepted
    }
    const untilMs = clock.nowMs() + COMMIT_WAIT_MS
    while (isUncommitted()) {
      if (clock.nowMs() >= untilMs) {
        throw new BusyError(`Stream ${target} has records that aren't committed yet, and may be copies`)
      }
      await clock.delay(COMMIT_LOOK_MS)
    }

    return {}
  }

  /** Returns the pipelines that read the stream, those that read their targets, and so on. */
  async findCopies ({ stream }: FindCopiesRequest): Promise<DerivedStreams> {
    const { catalog, catalogStream } = this.#options
    await catalogStream.catchUp()
    const graph = catalog.copyGraph()
    const copiers = [...new Set([stream, ...graph.after([stream])])].flatMap(source => graph.from(source))
    const pipelines = copiers.filter(({ kind }) => kind !== 'transactions').flatMap(copier =>
      graph.partitionsOf(copier).flatMap(target => {
        const targetName = catalog.nameOf(target)
        return targetName == null ? [] : [{ name: copier.name, source: copier.source, target, targetName }]
      })
    )

    return { pipelines }
  }

  /**
   * Checks that a stream may get the durability `interval`. A power failure could then remove blocks that a pipeline
   * has copied. The error doesn't name the pipelines, because the caller may not be allowed to know of their targets.
   *
   * @throws {InvalidArgumentError} if a pipeline reads the stream
   */
  async checkHasNoPipelines (stream: StreamId, name: string): Promise<void> {
    const { catalog, catalogStream } = this.#options
    await catalogStream.catchUp()
    if (
      catalog.copyGraph().from(stream).some(one => one.kind !== 'transactions' && ownStreamOf(catalog, one) != null)
    ) {
      throw new InvalidArgumentError(
        `${name} can't get the durability interval, because a power failure could then remove records that a pipeline has copied. Delete its pipelines first, with: catenary pipeline delete TARGET NAME`
      )
    }
  }
}

/** Returns the stream with a copier's checkpoints; undefined if its pipeline was deleted, or its target removed. */
function ownStreamOf (
  catalog: Pick<Core['catalog'], 'byName' | 'byStream'>,
  { target, name }: Pick<AddCopierRequest, 'target' | 'name'>
): NamedStream | undefined {
  const named = catalog.byStream(target)

  return named == null || named.purgeAt != null ? undefined : catalog.byName(pipelineStreamName(named.name, name))
}
