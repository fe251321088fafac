import PQueue from 'p-queue'
import { StreamRemovedError, TrimmedError } from '../../base/errors.js'
import type { Genesis, StreamId } from '../../chain/index.js'
import type { OpenRequest } from '../../protocols/open/service.js'
import type { SegmentList } from '../sealed/segment-list.js'
import type { BackgroundWork } from '../runtime/background-work.js'
import type { ShardOpener } from './shard-opener.js'

/** how many shards of new streams are opened concurrently: more would keep the disk from the other streams */
const NEW_SHARDS_MAX = 16

/** A stream that the catalog has. */
export interface StreamNamedEvent {
  readonly stream: StreamId
  readonly genesis: Pick<Genesis, 'descriptor'>
  readonly genesisBytes: Uint8Array
  /**
   * true if the stream was purged and has returned from a backup. Its first segment must not be opened again, because
   * it has had blocks that no node remembers
   */
  readonly hasReturned?: true
}

export interface FirstShardsOptions {
  readonly manager: { open(request: OpenRequest): Promise<void> }
  readonly segments: Pick<SegmentList, 'has'>
  readonly opener: Pick<ShardOpener, 'isHere'>
  readonly background: Pick<BackgroundWork, 'addOrAgain'>
  /** aborts when the node stops */
  readonly signal: AbortSignal
}

/** Opens this node's shards of the first segments of new streams, a few at a time. */
export class FirstShards {
  readonly #options: FirstShardsOptions
  readonly #newShards = new PQueue({ concurrency: NEW_SHARDS_MAX })
  /** the first master of each new partition whose shard is in `#newShards` */
  readonly #firstMasters = new Map<StreamId, string>()

  constructor (options: FirstShardsOptions) {
    this.#options = options
  }

  /**
   * Opens this node's shard of a new stream. Every node with a shard does so itself, so that nothing is left incomplete
   * when the creating node fails. Possibly no other node could repeat the request, so this retries until it succeeds or
   * the stream is removed.
   */
  open ({ stream, genesis, genesisBytes, hasReturned }: StreamNamedEvent): void {
    const { manager, segments, opener, background, signal } = this.#options
    if (hasReturned === true || !opener.isHere(genesis.descriptor) || segments.has(stream)) {
      return
    }
    const open = async (): Promise<void> => {
      await manager.open({ segment: stream, openProof: { genesisBytes, producersFrames: [] } }).catch(
        (err: unknown) => {
          if (!(err instanceof StreamRemovedError || err instanceof TrimmedError)) {
            throw err
          }
        }
      )
    }
    const inTurn = async (): Promise<void> => {
      if (!signal.aborted) {
        await open()
      }
    }
    const { settings, shards, master } = genesis.descriptor
    if (settings.partitions != null) {
      this.#firstMasters.set(stream, shards[master]!.peerId)
    }
    const opened = this.#newShards.add(inTurn).finally(() => this.#firstMasters.delete(stream))
    background.addOrAgain(opened, open)
  }

  /** Returns the peer id of a new partition's first master, while this node's shard of it waits to be created. */
  masterOf (stream: StreamId): string | undefined {
    return this.#firstMasters.get(stream)
  }
}
