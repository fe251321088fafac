/** The files of statements about erasures that 0.4.0 has written, for auditors and into archives. */
import { fromText } from '../../chain/bytes.js'
import { sha256 } from '../../chain/platform/sha256.js'
import { rowOfErasure } from '../../chain/proofs/erasure-statement.js'
import { FormerErasureStatement } from './former.pb.js'
import type { StatedPlace, StatementForm } from '../../chain/proofs/erasure-statement.js'

const OF_ALL_ERASURES = { isOwn: false, since: 0, only: [] }
const DESTROYED = "the nodes have destroyed the data. A statement of 0.4.0 doesn't cover backups or other streams"

export const FORMER_STATEMENTS: StatementForm = {
  field: 'destroyedBy',
  hasReport: false,

  digestOf: erasures => sha256(fromText(JSON.stringify(erasures.map(rowOfErasure)))),

  decode: (bytes, name) => {
    const { left, removed, members, ...stated } = FormerErasureStatement.decode(bytes)
    const stream = { ...OF_ALL_ERASURES, kind: 'stream', name } as const
    const own: StatedPlace = left.length === 0
      ? { ...stream, state: 'done', detail: DESTROYED }
      : { ...stream, state: 'waiting', detail: `the data is still in ${left.join(', ')}`, isOwn: true }
    const formerNodes = removed.map((peerId): StatedPlace => ({
      ...OF_ALL_ERASURES,
      kind: 'node',
      name: `the former node ${peerId}`,
      state: 'action',
      detail: 'no operator has confirmed that its disk is wiped'
    }))

    return {
      ...stated,
      name,
      places: [own, ...formerNodes],
      groups: [],
      members: members.map(peerId => ({ peerId, name: peerId })),
      erasedPartitions: 0
    }
  }
}
