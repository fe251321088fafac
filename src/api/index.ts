/** The public surface: a client of a cluster, what it works with, and every error it may throw. */

export * from './surface.js'
export * from '../base/errors.js'
export {
  decodeProof,
  encodeErasureFile,
  reportLines,
  encodeProof,
  formatToken,
  parseToken,
  verifyErasureFile,
  verifyProof,
  verifyProofFile,
  verifyProofFiles
} from '../chain/index.js'
export { connect } from './connect.js'
export type { ConnectOptions } from './connect.js'
export { verifySignature } from '../transport/signatures.js'
export type {
  Certificate,
  Compression,
  Content,
  Descriptor,
  Durability,
  ErasureEvidence,
  ErasurePlace,
  ErasureStatement,
  JoinedReport,
  ProvenErasures,
  ReportState,
  StatedErasure,
  StatedPlace,
  Height,
  HeightRange,
  PartitionLink,
  Proof,
  Proven,
  VerifiedRecord,
  Receipt,
  RecordHeader,
  Recovery,
  SegmentId,
  Sequence,
  Settings,
  Shard,
  StreamId,
  RecordParts,
  Timestamp,
  Token,
  VerifyProofOptions
} from '../chain/index.js'
export type { CopyingPipeline, DerivedStreams } from '../features/pipelines/protocol/copies.pb.js'
export type {
  AccessEntry,
  Erasure,
  NodeSeen,
  NodeStatus,
  RemovedStream,
  ScrubProgress,
  ShardStatus,
  KafkaDefaults,
  StreamSummary,
  TicketSeen,
  UserSummary
} from '../protocols/admin/service.js'
export type { PeerAddresses, SegmentInfo } from '../protocols/directory/service.js'
