import { expect } from 'chai'
import {
  BlockKind,
  encodeDescriptor,
  encodeSeal,
  FrameBuilder,
  fillFrame,
  parseFrame,
  SealReason,
  sha256
} from '../../src/chain/index.js'
import { LEAP_MAX } from '../../src/base/peer-claims.js'
import { createShard, shardStatus, step } from '../../src/replication/index.js'
import { genesisOf } from './fixtures.js'
import type { Certificate, Frame } from '../../src/chain/index.js'
import type {
  AppendAnswer,
  HardState,
  InboundAppend,
  Ready,
  Role,
  ShardEvent,
  ShardIndex,
  ShardState
} from '../../src/replication/index.js'

const { descriptor, descriptorBytes, stream } = genesisOf([0, 1, 2])
const SEGMENT_HASH = createFollower().log.hashTo(0)

function createFollower (): ShardState {
  return createOf(1)
}

function createMaster (): ShardState {
  return createOf(0)
}

function createOf (self: ShardIndex, hard: Partial<HardState> = {}): ShardState {
  return createShard({
    stream,
    segment: stream,
    self,
    descriptor,
    descriptorBytes,
    hardState: { epoch: 1, votedFor: 0, logEpoch: 1, ...hard },
    frames: [],
    roomBytes: 60_000,
    producers: [],
    justOpened: true,
    seed: 1,
    nowMs: 0
  })
}

/** A frame as it comes from the wire, in its place. */
function frameAt (height: number, prevHash: Uint8Array, text: string, timestamp = 1): Frame {
  const builder = new FrameBuilder()
  builder.add(Buffer.from(text))
  const frame = builder.finish()
  fillFrame(frame, { height, timestamp, prevHash })

  return parseFrame(Buffer.from(frame.bytes))
}

function append (state: ShardState, message: Partial<InboundAppend>, from = 0): Ready {
  const whole: InboundAppend = {
    type: 'append',
    epoch: 1,
    start: 0,
    prev: 0,
    prevHash: SEGMENT_HASH,
    frames: [],
    commitEnd: 0,
    round: 1,
    ...message
  }

  return step(state, { type: 'message', from, message: whole })
}

describe("a shard that has a seal's certificate but lacks blocks below it", () => {
  const certificate = {
    stream,
    segment: stream,
    epoch: 1,
    end: 1,
    hash: sha256(Buffer.from('somebody has it')),
    root: Buffer.alloc(32),
    signatures: []
  }

  it('reports that when it is asked for its vote', () => {
    const state = createFollower()
    expect(step(state, { type: 'certified', certificate }).behind).to.equal(certificate)
    const { sendNow } = step(state, {
      type: 'message',
      from: 2,
      message: { type: 'vote', epoch: 2, logEpoch: 1, end: 1 }
    })
    expect(sendNow).to.deep.equal([{ to: 2, message: { type: 'sealed', epoch: 1, certificate, behind: true } }])
  })

  it('does not count as one that has them', () => {
    const told = (behind?: boolean): ShardState => {
      const state = createMaster()
      step(state, { type: 'message', from: 1, message: { type: 'sealed', epoch: 1, certificate, behind } })
      return state
    }
    expect(told(true).progress[1]?.certified).to.equal(false)
    expect(told().progress[1]?.certified).to.equal(true)
  })
})

describe('a master that holds a certified seal', () => {
  const certificate = {
    stream,
    segment: stream,
    epoch: 1,
    end: 1,
    hash: sha256(Buffer.from('the seal')),
    root: Buffer.alloc(32),
    signatures: []
  }
  const roleAfter = (waiting: Certificate | undefined, ...events: ShardEvent[]): Role => {
    const state = createMaster()
    state.certificateWaiting = waiting
    for (const event of events) {
      step(state, event)
    }
    return shardStatus(state).role
  }

  it('remains master while no shard responds, even while its seal is still being written', () => {
    expect(roleAfter(undefined, { type: 'tick', nowMs: 10_000 })).to.equal('follower')
    expect(roleAfter(certificate, { type: 'tick', nowMs: 10_000 })).to.equal('master')
  })

  it('requests no other epoch because of a shard in doubt', () => {
    const answer: AppendAnswer = {
      type: 'appendAnswer',
      epoch: 1,
      adopted: false,
      doubt: 1,
      durableEnd: 0,
      durableHash: SEGMENT_HASH,
      round: 1
    }
    const events: ShardEvent[] = [
      { type: 'message', from: 1, message: answer },
      { type: 'message', from: 2, message: { ...answer, adopted: true, doubt: undefined } },
      { type: 'flush' }
    ]
    expect(roleAfter(undefined, ...events)).to.equal('candidate')
    expect(roleAfter(certificate, ...events)).to.equal('master')
  })
})

describe('a follower with a malicious master', () => {
  it('keeps its committed blocks, and names the master that would cut them', () => {
    for (const lie of [{ frames: [frameAt(0, SEGMENT_HASH, 'b')] }, { epoch: 6, frames: [] }]) {
      const state = createFollower()
      const committed = frameAt(0, SEGMENT_HASH, 'a')
      append(state, { frames: [committed], commitEnd: 1 })

      expect(append(state, lie)).to.deep.include({ refusedCut: { from: 0, height: 0 }, cut: undefined, write: [] })
      expect(shardStatus(state)).to.include({ commitEnd: 1, master: undefined })
      expect(state.log.holds(1, committed.lastHash)).to.equal(true)
    }
  })

  it('signs nothing after it has lost signed blocks, until it has the same ones again', () => {
    const signed = frameAt(0, SEGMENT_HASH, 'a')
    const state = createOf(1, { signed: { end: 1, hash: signed.lastHash } })
    const signedAfter = (epoch: number, frame: Frame): number[] => {
      const readies = [append(state, { epoch, start: 1, frames: [frame], commitEnd: 1, proofEnd: 1 })]
      for (let sync = 0; sync < 3; sync++) {
        readies.push(step(state, { type: 'synced', writeId: state.writeId }), step(state, { type: 'flush' }))
      }
      return readies.flatMap(({ sendNow, sendAfterSync }) => [...sendNow, ...sendAfterSync])
        .flatMap(({ message }) => message.type === 'appendAnswer' ? message.sign?.end ?? [] : [])
    }

    expect(shardStatus(state).doubt).to.equal(1)
    expect(step(state, { type: 'tick', nowMs: 10_000 }).sendNow).to.deep.equal([])
    expect(signedAfter(2, frameAt(0, SEGMENT_HASH, 'b'))).to.deep.equal([])
    expect(signedAfter(3, signed)).to.deep.equal([1])
  })

  it('rejects a frame with an earlier time than the previous one', () => {
    const state = createFollower()
    const first = frameAt(0, SEGMENT_HASH, 'a', 10)
    append(state, { frames: [first, frameAt(1, first.lastHash, 'b', 9)] })

    expect(shardStatus(state).end).to.equal(1)
  })

  it('rejects a frame that leaves out a height', () => {
    const state = createFollower()
    const first = frameAt(0, SEGMENT_HASH, 'a')
    append(state, { frames: [first, frameAt(2, first.lastHash, 'c')] })

    expect(shardStatus(state).end).to.equal(1)
  })

  it('accepts no more than the segment has space for', () => {
    const state = createFollower()
    let prevHash = SEGMENT_HASH
    const frames: Frame[] = []
    for (let height = 0; height < 9; height++) {
      const frame = frameAt(height, prevHash, 'x'.repeat(8000))
      frames.push(frame)
      prevHash = frame.lastHash
    }
    append(state, { frames })

    expect(shardStatus(state).end).to.equal(7)
  })

  it('follows one master per epoch', () => {
    const state = createFollower()
    append(state, {}, 2)

    expect(shardStatus(state).master).to.equal(0)
    expect(step(state, { type: 'flush' }).sendNow.map(({ to }) => to)).to.deep.equal([0])
  })

  it('rejects a certificate for another hash', () => {
    const state = createFollower()
    append(state, { frames: [frameAt(0, SEGMENT_HASH, 'a')] })
    const { certificate, behind } = step(state, {
      type: 'certified',
      certificate: {
        stream,
        segment: stream,
        epoch: 1,
        end: 1,
        hash: sha256(Buffer.from('other')),
        root: Buffer.alloc(32),
        signatures: []
      }
    })

    expect(certificate).to.equal(undefined)
    expect(behind?.end).to.equal(1)
  })

  it("does not accept a receipt of blocks without a seal as the seal's certificate", () => {
    const state = createFollower()
    const first = frameAt(0, SEGMENT_HASH, 'a')
    append(state, { frames: [first, frameAt(1, first.lastHash, 'b')] })
    const receipt = {
      stream,
      segment: stream,
      epoch: 1,
      end: 1,
      hash: Buffer.from(first.lastHash),
      root: Buffer.alloc(32),
      signatures: []
    }

    expect(step(state, { type: 'certified', certificate: receipt })).to.deep.include({
      certificate: undefined,
      behind: undefined,
      cut: undefined
    })
    expect(step(state, { type: 'copied', certificate: receipt, frames: [first] })).to.deep.include({
      certificate: undefined,
      cut: undefined
    })
    expect(shardStatus(state)).to.include({ end: 2, sealCertified: false })
  })

  it('ignores unknown shards', () => {
    const state = createFollower()
    const before = shardStatus(state)
    step(state, { type: 'message', from: 7, message: { type: 'vote', epoch: 9, logEpoch: 9, end: 9 } })

    expect(shardStatus(state)).to.deep.equal(before)
  })
})

describe('a number that only grows', () => {
  const WORDS = {
    epoch: Number.MAX_SAFE_INTEGER,
    granted: false,
    adopted: false,
    durableEnd: 0,
    durableHash: SEGMENT_HASH,
    round: 1,
    logEpoch: 1,
    end: 0,
    start: 0,
    prev: 0,
    prevHash: SEGMENT_HASH,
    commitEnd: 0,
    frames: []
  }

  for (const type of ['preVoteAnswer', 'vote', 'voteAnswer', 'append', 'appendAnswer', 'stepDown'] as const) {
    it(`leaves room for elections when one shard reports the highest possible epoch in ${type}`, () => {
      const state = createMaster()
      for (let times = 0; times < 1000; times++) {
        step(state, { type: 'message', from: 2, message: { ...WORDS, type } })
      }
      const { epoch } = state.hard
      expect(epoch).to.be.at.most(1 + LEAP_MAX)

      step(state, { type: 'tick', nowMs: 10_000 })
      step(state, { type: 'message', from: 1, message: { type: 'preVoteAnswer', epoch: epoch + 1, granted: true } })
      step(state, { type: 'synced', writeId: state.writeId })
      step(state, { type: 'message', from: 1, message: { type: 'voteAnswer', epoch: epoch + 1, granted: true } })
      expect(shardStatus(state)).to.include({ role: 'master', epoch: epoch + 1 })
    })
  }

  it('is accepted whatever it is, if a majority has signed it', () => {
    const state = createFollower()
    const epoch = Number.MAX_SAFE_INTEGER
    step(state, {
      type: 'certified',
      certificate: {
        stream,
        segment: stream,
        epoch,
        end: 1,
        hash: sha256(Buffer.from('a seal')),
        root: Buffer.alloc(32),
        signatures: []
      }
    })

    expect(shardStatus(state).epoch).to.equal(epoch)
  })

  it('is reached by a shard that was offline, however far ahead the others are', () => {
    const state = createFollower()
    const epoch = 3 * LEAP_MAX
    let nowMs = 0
    for (; state.hard.epoch < epoch && nowMs < 10 * 24 * 3_600_000; nowMs += 60_000) {
      step(state, { type: 'tick', nowMs })
      append(state, { epoch }, 2)
    }
    append(state, { epoch }, 2)
    expect(shardStatus(state)).to.include({ epoch, master: 2 })
  })

  it('is reached within seconds if a liar has raised it twice at a shard that restarted in between', () => {
    const state = createFollower()
    append(state, { epoch: Number.MAX_SAFE_INTEGER }, 1)
    const epoch = state.hard.epoch + LEAP_MAX
    for (let nowMs = 0; nowMs <= 5_000; nowMs += 500) {
      step(state, { type: 'tick', nowMs })
      append(state, { epoch }, 2)
    }

    expect(shardStatus(state)).to.include({ epoch, master: 2 })
  })

  it("counts for no round that wasn't requested yet", () => {
    const state = createMaster()
    step(state, { type: 'flush' })
    for (const from of [1, 2]) {
      step(state, {
        type: 'message',
        from,
        message: {
          type: 'appendAnswer',
          epoch: 1,
          adopted: true,
          durableEnd: 0,
          durableHash: SEGMENT_HASH,
          round: Number.MAX_SAFE_INTEGER
        }
      })
    }
    expect(step(state, { type: 'confirm', id: 7 }).settled).to.deep.equal([])
  })

  it('does not begin beyond the next epoch in a segment that a seal names', () => {
    const sealed = (firstEpoch: number): number => {
      const state = createFollower()
      const successor = {
        ...descriptor,
        streamId: stream,
        predecessor: stream,
        number: 1,
        baseHeight: 1,
        baseTimestamp: 1,
        firstEpoch
      }
      const builder = new FrameBuilder({ kind: BlockKind.seal })
      builder.add(encodeSeal({ reason: SealReason.moved, successorBytes: encodeDescriptor(successor) }))
      const frame = builder.finish()
      fillFrame(frame, { height: 0, timestamp: 1, prevHash: SEGMENT_HASH })
      append(state, { frames: [parseFrame(Buffer.from(frame.bytes))] })
      return shardStatus(state).end
    }
    expect(sealed(2)).to.equal(1)
    expect(sealed(Number.MAX_SAFE_INTEGER)).to.equal(0)
  })
})
