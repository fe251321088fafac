import { expect } from 'chai'
import { writer } from 'protons-runtime'
import { UpgradeNeededError } from '../../../src/base/errors.js'
import { concat, hashToId } from '../../../src/chain/index.js'
import { decodeGroupBlock, encodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { GroupState } from '../../../src/features/groups/rules/group-state.js'
import { snapshotOf } from '../../../src/features/groups/rules/snapshot.js'
import { targetsIn } from '../../../src/former/chain/former-group-block.js'
import { FormerGroupBlock } from '../../../src/former/chain/former.pb.js'
import { GroupCommand, GroupSnapshot } from '../../../src/features/groups/rules/pb/group.pb.js'
import type { GroupBlock } from '../../../src/features/groups/rules/codec.js'

const field = (number: number, bytes: Uint8Array): Uint8Array => writer().uint32(number << 3 | 2).bytes(bytes).finish()
const hashes = [1, 2, 3].map(byte => new Uint8Array(32).fill(byte)) as [Uint8Array, Uint8Array, Uint8Array]

describe("a group's block of 0.4.0", () => {
  const settings = {
    source: hashToId(hashes[1]),
    order: 'any',
    sessionTimeoutMs: 10_000,
    maxDeliveries: 3,
    fenceBase: 0
  } as const
  const state = new GroupState({ type: 'created', settings, start: { height: 5, hash: '00'.repeat(32) } }, 0)
  const today: GroupBlock = {
    snapshotAt: 7,
    commands: [{ type: 'paused', reason: 'why' }, { type: 'snapshot', snapshot: snapshotOf(state) }]
  }
  const [paused, plain] = FormerGroupBlock.decode(encodeGroupBlock(today)).commands as [Uint8Array, Uint8Array]
  const snapshot = GroupSnapshot.encode(GroupCommand.decode(plain).snapshot!)
  const commands = [
    paused,
    concat([field(19, hashes[0]), field(20, hashes[1])]),
    field(10, concat([snapshot, field(13, hashes[2])]))
  ]

  it("is decoded like today's, and names its targets separately", () => {
    const block = FormerGroupBlock.encode({ commands, snapshotAt: 7 })

    expect(decodeGroupBlock(block)).to.deep.equal(decodeGroupBlock(encodeGroupBlock(today)))
    expect(targetsIn(block)).to.deep.equal([hashToId(hashes[0]), hashToId(hashes[2])])
  })

  it('is refused with a field of a later version', () => {
    const block = FormerGroupBlock.encode({ commands: [...commands, field(21, hashes[0])], snapshotAt: 7 })

    expect(() => decodeGroupBlock(block)).to.throw(UpgradeNeededError, 'field 21 of GroupCommand')
  })
})
