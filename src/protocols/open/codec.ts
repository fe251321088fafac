/** Encodes the data with which a segment is opened, for a shard's record. */
import { OpenProof } from './open.pb.js'

export const { encode: encodeOpenProof, decode: decodeOpenProof } = OpenProof
