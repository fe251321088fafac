/**
 * The public API that all builds share. It reaches nodes only through `client/ports.ts`, and uses neither libp2p nor
 * files.
 */

export { AckedBatch } from '../client/write/acked-batch.js'
export { StreamRecord, VerifiedBatch } from '../client/read/stream-record.js'
export type { PlainRecord } from '../client/read/stream-record.js'
export type { BytesJson, RecordJson } from '../chain/records/record-json.js'
export { SurvivorBatch } from '../client/read/survivor-batch.js'
export type { ReadBatch } from '../client/read/survivor-batch.js'
export type { CompactOptions } from '../client/stream-settings.js'
export type { CompactionState } from '../client/partition.js'
export type { CompactionResult } from '../features/tables/protocol/compaction.pb.js'
export { ClusterArchive } from '../features/archive/client/cluster-archive.js'
export type {
  ArchiveNodeStatus,
  ArchiveStatus,
  ArchiveStatusOptions,
  DiscardOptions,
  EnableArchiveOptions,
  FlushArchiveOptions,
  StreamArchivingOptions
} from '../features/archive/client/cluster-archive.js'
export type { DamagedObject, StreamArchiveReport } from '../features/archive/protocol/archive.pb.js'
export { Delivery } from '../features/groups/client/delivery.js'
export type { Transaction, TransactionAppendOptions } from '../features/transactions/client/transaction.js'
export type { TransactionResult, Transactions } from '../features/transactions/client/transactions.js'
export type { TransactionReport } from '../features/transactions/protocol/transaction.pb.js'
export { ClusterAccess } from '../client/admin/access.js'
export type {
  AccessListOptions,
  CredentialOptions,
  GrantOptions,
  KeyGroupOptions,
  NameKeyOptions,
  QuotaOptions,
  RevokeOptions
} from '../client/admin/access.js'
export type { LinkOptions } from '../features/http-api/client/link-path.js'
export type { RouteOptions } from '../client/partitions/partitioned-writer.js'
export { partitionOfKey } from '../chain/records/partitioner.js'
export type { Position } from '../client/partitions/position.js'
export { Table } from '../features/tables/client/table.js'
export type { ProvenRecord, TableData } from '../features/tables/client/table.js'
export type {
  DeleteOptions,
  GetOptions,
  KeysOptions,
  PutOptions,
  TableReadOptions,
  UpdateOptions,
  WatchOptions
} from '../features/tables/client/table-options.js'
export type { TableView } from '../features/tables/client/table-view.js'
export type { TableChange, TableKey } from '../features/tables/client/table-watch.js'
export type { ErasureReport, GoneOptions, ReportOptions } from '../client/admin/erasure-reports.js'
export type { EraseOptions } from '../client/admin/erasures.js'
export type { EraseKeyOptions, EraseWhereOptions } from '../client/admin/key-erasure.js'
export { toLines, toRecords } from '../client/read/transforms.js'
export type { CutOptions, LineOptions } from '../client/read/transforms.js'
export { recordBytesMax } from '../client/write/frame-size.js'
export type { AppendResult, ListAppendResult, StreamAppendResult } from '../client/write/acked-batch.js'
export { json } from '../client/write/record-input.js'
export type { RecordInput, RecordData } from '../client/write/record-input.js'
export type { Schema, StandardSchema, StoreOptions, TypedRecord, TypedTombstone } from '../client/schema.js'
export type { NodeReport, ScrubReport } from '../client/admin/node-reports.js'
export type {
  KafkaDefaultsOptions,
  DrainOptions,
  RemoveOptions,
  StopOptions,
  TicketOptions,
  UpgradeOptions
} from '../client/admin/cluster.js'
export type { Holdings, NeededSegment, SignedStatement } from '../client/admin/holdings.js'
export type { ClusterVersion, NodeVersion } from '../client/admin/cluster-version.js'
export type { ClusterUsers, UserOptions } from '../client/admin/users.js'
export type { CloseOptions } from '../client/closing.js'
export type {
  CallOptions,
  CatalogPlace,
  ClientOptions,
  CreateStreamOptions,
  InfoOptions,
  OpenStreamOptions,
  RecoverOptions,
  DropOptions,
  RemoveStreamOptions,
  ScrubOptions,
  TrimOptions
} from '../client/options.js'
export type { ChangeableSettings, RetentionOptions, StreamSettings } from '../client/stream-settings.js'
export type { From, Trust } from '../client/validators.js'
export type { Ack } from '../chain/ack.js'
export type { GroupOrder, GroupPause } from '../features/groups/rules/types.js'
export type {
  CloseGroupOptions,
  ConsumeBatchOptions,
  ConsumeOptions,
  FetchOptions,
  GroupOptions,
  GroupChanges
} from '../features/groups/client/group-options.js'
export type { PipelineReport } from '../features/pipelines/client/pipeline-handle.js'
export type { LineageReport } from '../features/pipelines/client/lineage.js'
export type { MapRecord } from '../features/pipelines/client/copied-data.js'
export type { DeadLetter, GroupLag, GroupMember, GroupReport } from '../features/groups/protocol/service.js'
export type { NackOptions } from '../features/groups/client/delivery.js'
export type { NodeConnector } from '../client/ports.js'
export type { RecoveredStream } from '../client/admin/recover.js'
export type {
  FetchBatchOptions,
  FetchRecordOptions,
  LongPollOptions,
  PollOptions,
  PositionOptions,
  ProveOptions,
  ReadOptions,
  StreamOptions,
  TailOptions,
  VerifyOptions,
  VerifyProgress
} from '../client/read/read-options.js'
export type { Tail } from '../client/read/stream-reads.js'
export type { VerifiedSurvivors, VerifyResult } from '../client/read/verify.js'
export type { AuthorOptions, AuthorsOption } from '../client/authors/author-options.js'
export type { SignOption } from '../client/authors/signing.js'
export type { AppendOptions, FlushOptions, IfNone, WriterOptions } from '../client/write/write-options.js'
export { Client, Cluster } from './client.js'
export { Stream } from './stream.js'
export { StreamWriter as Writer } from '../client/partitions/partitioned-writer.js'
export { StreamErasures } from '../client/partitions/stream-erasures.js'
export { Group } from '../features/groups/client/group.js'
export { PipelineHandle } from '../features/pipelines/client/pipeline-handle.js'
export type { StreamAppendOptions, StreamInfo } from '../client/core-stream.js'
export type { StreamSize } from '../client/stream-size.js'
export type { PartitionInfo } from '../client/partition.js'
export type { PagedRead, Read } from '../client/partitions/position.js'
export type { Where, WhereClause, WhereTime, WhereValue } from '../client/selection.js'
export type { StreamHandle } from '../client/partitions/partitions.js'
export type { ExactPosition } from '../client/partitions/position.js'
export type { StreamErasure } from '../client/partitions/stream-erasures.js'
export type { CountCopiesOptions } from '../features/redundancy/client/request-counts.js'
export type {
  CopyCount,
  NewestListed,
  NodeCopies,
  SegmentRange,
  ZoneMajority
} from '../protocols/redundancy/redundancy.pb.js'
export type { GroupInfo } from '../features/groups/client/group.js'
export type { PipelineInfo, VerifyPipelineOptions } from '../features/pipelines/client/pipeline-handle.js'
export type { PipeOptions } from '../features/pipelines/client/pipeline.js'
