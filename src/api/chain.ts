/** `catenary/chain`: verifies and decodes proofs, tokens and statements, without a cluster and on any platform. */
export {
  authorOf,
  decodeProof,
  decodeRecord,
  encodeProof,
  formatToken,
  parseToken,
  readStatement,
  reportLines,
  verifyErasureFile,
  verifyProof,
  verifyProofFile,
  verifyProofFiles,
  verifyWithWebCrypto
} from '../chain/index.js'
export type { RecordJson } from '../chain/records/record-json.js'
export { InvalidProofError } from '../base/errors.js'
export type {
  ErasurePlace,
  Height,
  JoinedReport,
  Proof,
  Proven,
  VerifiedRecord,
  ProvenErasures,
  RecordHeader,
  ReportState,
  SegmentId,
  Statement,
  StreamId,
  RecordParts,
  Timestamp,
  Token,
  VerifyFileOptions,
  VerifyProofOptions,
  VerifySignature
} from '../chain/index.js'
