/** What a pipeline needs from streams and their cluster. */
import type { Height, Recovery, Settings, StreamId } from '../../../chain/index.js'
import type { Erasure } from '../../../protocols/admin/service.js'
import type { EraseOptions } from '../../../client/admin/erasures.js'
import type { BlockToErase, From } from '../../../client/validators.js'
import type { CallOptions, CreateStreamOptions, StreamSettings } from '../../../client/options.js'
import type { StreamBlock, VerifiedBatch } from '../../../client/read/block.js'
import type { LongPollOptions, ReadOptions, TailOptions } from '../../../client/read/read-options.js'
import type { AppendResult } from '../../../client/write/acked-frame.js'
import type { BlockData } from '../../../client/write/block-data.js'
import type { AppendOptions } from '../../../client/write/write-options.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'

/** A `Stream`. */
export interface PipedStream {
  readonly id: StreamId
  readonly name: string
  readonly settings: Settings
  readonly genesis?: Uint8Array | undefined
  readonly erasures: {
    list(options?: CallOptions): Promise<Erasure[]>,
    confirmedDue(signal: AbortSignal): Promise<Erasure[]>
  }
  recoveries(options?: CallOptions): Promise<Recovery[]>
  countBetween(from: Height, to: Height, options?: CallOptions): Promise<number>
  erase(blocks: readonly BlockToErase[], options?: EraseOptions): Promise<Erasure>
  append(data: BlockData, options?: AppendOptions): Promise<AppendResult>
  heightOf(position: From, options?: CallOptions): Promise<Height>
  tail(options?: TailOptions): Promise<{ readonly end: Height, readonly token?: string }>
  stream(options?: ReadOptions): AsyncGenerator<StreamBlock, void, undefined>
  frames(options?: ReadOptions): AsyncGenerator<VerifiedBatch, void, undefined>
  batches(options?: ReadOptions): AsyncGenerator<ReadBatch, void, undefined>
  compaction(options?: CallOptions): Promise<{ readonly horizon: Height } | undefined>
  fetch(token: string, options?: CallOptions): Promise<StreamBlock>
  longPoll(options?: LongPollOptions): Promise<StreamBlock[]>
}

/** A `Client`. */
export interface StreamsOfCluster {
  readonly peerId: string
  openPartition(nameOrId: string, options?: CallOptions): Promise<PipedStream>
  createPartition(name: string, settings?: StreamSettings, options?: CreateStreamOptions): Promise<PipedStream>
  listStreams(options?: CallOptions): Promise<ReadonlyArray<{ readonly name: string }>>
}
