/** Finds the streams to which pipelines and groups have copied a stream, including those that the caller can't see. */
import { InvalidArgumentError, StreamRemovedError, UpgradeNeededError } from '../../../base/errors.js'
import { kindOf, parentOf, pipelineOfStream } from '../../../chain/index.js'
import { decodePipelineCheckpoint } from '../client/checkpoint.js'
import type { Clock } from '../../../base/clock.js'
import type { StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'
import type { StreamCopies, CopyingPipeline } from '../protocol/copies.pb.js'

/**
 * The time limit for reading the checkpoints of all pipelines, in ms. It is shorter than the time for which a client
 * waits for the answer.
 */
const READ_TIMEOUT_MS = 4_000

export interface CopyFinderOptions {
  readonly catalog: Pick<CatalogActor, 'streams' | 'byName' | 'partitionsOf'>
  readonly catalogStream: { catchUp(): Promise<void> }
  /** the node's own client */
  readonly client: CoreClient
  readonly clock: Clock
}

export class CopyFinder {
  readonly #options: CopyFinderOptions
  /** the source of each pipeline, which never changes, by the pipeline's own stream */
  readonly #sources = new WeakMap<NamedStream, StreamId>()

  constructor (options: CopyFinderOptions) {
    this.#options = options
  }

  /** Returns the pipelines that read the stream, those that read their targets, and so on. */
  async copiesOf (stream: StreamId): Promise<StreamCopies> {
    const { catalog, catalogStream, clock } = this.#options
    await catalogStream.catchUp()
    const signal = clock.timeout(READ_TIMEOUT_MS)
    const results = await Promise.allSettled(
      Array.from(catalog.streams, async own => await this.#pipelineOf(own, signal))
    )
    const all = results.flatMap(result => result.status === 'fulfilled' ? result.value : [])
    const reached = new Set([stream])
    const pipelines: CopyingPipeline[] = []
    for (const source of reached) {
      for (const pipeline of all.filter(pipeline => pipeline.source === source)) {
        pipelines.push(pipeline)
        reached.add(pipeline.target)
      }
    }

    return { pipelines, unread: results.filter(({ status }) => status === 'rejected').length }
  }

  /**
   * Returns the pipeline that has its checkpoints in `own`, with one entry for each partition of its target. Returns
   * nothing if `own` is another kind of stream, or has no checkpoint yet.
   */
  async #pipelineOf (own: NamedStream, signal: AbortSignal): Promise<CopyingPipeline[]> {
    const targetName = kindOf(own.name).name === 'pipeline' ? parentOf(own.name) : undefined
    const target = targetName == null ? undefined : this.#options.catalog.byName(targetName)
    const source = target && (this.#sources.get(own) ?? await this.#readSource(own.stream, signal))
    if (target == null || source == null) {
      return []
    }
    this.#sources.set(own, source)
    const name = pipelineOfStream(own.name)

    const written = target.genesis.partitionOf == null ? this.#options.catalog.partitionsOf(target.stream) : [target]

    return written.map(({ stream, name: targetName }) => ({ name, source, target: stream, targetName }))
  }

  async #readSource (id: StreamId, signal: AbortSignal): Promise<StreamId | undefined> {
    try {
      const own = await this.#options.client.openPartition(id, { signal })
      const { token } = await own.tail({ signal })
      return token == null ? undefined : decodePipelineCheckpoint((await own.fetch(token, { signal })).data).source
    } catch (err) {
      // A stream without a valid checkpoint isn't counted as a pipeline that couldn't be read. Otherwise any client
      // that may write to such a stream could make every search for copies incomplete.
      if ([InvalidArgumentError, StreamRemovedError, UpgradeNeededError].some(kind => err instanceof kind)) {
        return undefined
      }
      throw err
    }
  }
}
