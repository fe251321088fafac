import { hashToId } from '../../src/chain/index.js'
import type { RecordedRun } from '../../src/chain/pb/descriptor.pb.js'

/** a run for the commands that have to name one */
export const RUN: RecordedRun = { number: 1, hash: hashToId(new Uint8Array(32)), moment: 0 }
