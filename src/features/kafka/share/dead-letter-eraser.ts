/**
 * Passes erasures on to the dead letters in the topics that this node leads. It starts from the streams that record
 * where these copies come from, and not from the groups. So it also reaches the dead letters of a group that has no
 * members, that uses another topic by now, or that was deleted.
 */
import { Job } from '../../../actors/runtime/job.js'
import { runsOf } from '../../../chain/heights.js'
import { wholeNameOf } from '../../../chain/index.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { deadLetterCalls } from '../../groups/client/dead-letters.js'
import { decodePipelineCheckpoint } from '../../pipelines/client/checkpoint.js'
import { ErasureForwarder, LOOK_EVERY_MS, REFUSED_MS } from '../../pipelines/client/erasure-forwarder.js'
import { messageOf } from '../wire/errors.js'
import { copierName, deadLetterCopiers, shareGroupsOn, shareStreamName } from './share-catalog.js'
import { shareSettingsOf } from './share-settings.js'
import type { HeightRange, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { GatewayRuntime } from '../runtime.js'
import type { DeadLetterCopier } from './share-catalog.js'

/** What this node knows of a copier. */
interface Progress {
  /** the partition whose records the copier writes; undefined until its stream has been read */
  source?: StreamId | undefined
  forwarder?: ErasureForwarder
  /** the end of the pause after a failure that an operator has to fix, by the monotonic clock */
  retryAtMs: number
}

export class DeadLetterEraser extends Job {
  readonly #runtime: GatewayRuntime
  /** by the copier's own stream */
  #progress = new Map<StreamId, Progress>()

  constructor (runtime: GatewayRuntime) {
    super('erasing dead letters', LOOK_EVERY_MS, { clock: runtime.clock, log: runtime.logger('kafka') })
    this.#runtime = runtime
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { catalog, clock, logger, shards } = this.#runtime
    if (catalog.lastDue.size === 0) {
      return
    }
    const led = deadLetterCopiers(catalog).filter(({ target }) => shards.tail(target.stream)?.role === 'master')
    this.#progress = new Map(led.map(({ stream }) => [stream, this.#progress.get(stream) ?? { retryAtMs: 0 }]))
    for (const copier of led) {
      const progress = this.#progress.get(copier.stream)!
      if (clock.nowMs() < progress.retryAtMs) {
        continue
      }
      try {
        await this.#forward(copier, progress, signal)
      } catch (err) {
        if (!signal.aborted && !isRetryable(err)) {
          logger('kafka').warn('could not erase dead letters in %s, will retry: %s', copier.target.name, messageOf(err))
          progress.retryAtMs = clock.nowMs() + REFUSED_MS
        }
      }
    }
  }

  async #forward (copier: DeadLetterCopier, progress: Progress, signal: AbortSignal): Promise<void> {
    const { catalog, client, clock } = this.#runtime
    progress.source ??= await this.#sourceOf(copier, signal)
    const id = progress.source
    if (id == null || catalog.whyGone(id) != null) {
      return
    }
    if ((catalog.lastDue.get(id) ?? -1) < (progress.forwarder?.state.erasedTo ?? 0)) {
      return
    }
    if (progress.forwarder == null) {
      const source = await client.openPartition(id, { signal })
      progress.forwarder = new ErasureForwarder({
        source,
        targets: [await client.openPartition(copier.target.stream, { signal })],
        name: copier.name,
        unwritten: async signal => await this.#unwritten(copier, source, signal),
        clock
      })
    }
    await progress.forwarder.forward(signal)
  }

  /** Reads the first block of a copier's stream. Any writer of the topic could have added the later ones. */
  async #sourceOf ({ stream }: DeadLetterCopier, signal: AbortSignal): Promise<StreamId | undefined> {
    const own = await this.#runtime.client.openPartition(stream, { signal })
    const [first] = await own.poll({ limit: 1, signal })

    return first == null ? undefined : decodePipelineCheckpoint(first.data).source
  }

  /** Returns the heights of the dead letters that the copier's group may be writing to the topic right now. */
  async #unwritten (
    { name, target }: DeadLetterCopier,
    source: Partition,
    signal: AbortSignal
  ): Promise<HeightRange[]> {
    const { catalog } = this.#runtime
    const group = shareGroupsOn(catalog, wholeNameOf(source.settings)).find(id => copierName(id, source.id) === name)
    const own = group == null ? undefined : catalog.byName(shareStreamName(source.settings.name, group))
    if (own == null || shareSettingsOf(catalog, group!).deadLetterTopic !== target.name) {
      return []
    }
    const letters = await deadLetterCalls(source.context, own.stream).list(signal)

    return runsOf(letters.map(({ height }) => height).sort((a, b) => a - b))
  }
}
