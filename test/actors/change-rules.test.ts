import { expect } from 'chai'
import { whyNotChange } from '../../src/actors/lifecycle/change-rules.js'
import { OWN_ID, SealReason } from '../../src/chain/index.js'
import { someId } from '../protocols/world.js'
import { genesisOf, shardOf } from '../replication/fixtures.js'
import type { VoterView } from '../../src/actors/lifecycle/change-rules.js'
import type { Descriptor, Seal, Settings } from '../../src/chain/index.js'
import type { StreamRequest } from '../../src/protocols/admin/service.js'

const [VOTE, BUSY, UNASKED, DENIED] = [undefined, 'BusyError', 'InvalidArgumentError', 'NotAllowedError']
const members = [0, 1, 2, 3].map(shardOf)
const totals = { baseBytes: 1_000, baseFull: 2, baseTimestamp: 5_000_000 }
const present: Descriptor = {
  ...genesisOf([0, 1, 2]).descriptor,
  ...totals,
  number: 5,
  baseHeight: 50,
  requestsFrom: 4
}
const firstKept = { number: 5, id: someId(5), height: 50 }
const kept = { ...totals, segment: someId(5), baseHeight: 50 }

interface Case {
  readonly before?: Partial<Descriptor>
  /** `lock` ends the stream */
  readonly after?: Partial<Descriptor> | 'lock'
  readonly asked?: Partial<StreamRequest>
  readonly dataEnd?: number
  readonly view?: Partial<VoterView>
}

/** Returns the name of the voter's error. */
function judge ({ before, after, asked, dataEnd, view }: Case): string | undefined {
  const descriptor = { ...present, ...before }
  const next = { number: 6, baseHeight: 61, baseBytes: 1_500, baseFull: 3, requestsFrom: asked == null ? 4 : 6 }
  const seal: Seal = {
    reason: SealReason.full,
    successor: after === 'lock' ? undefined : { ...descriptor, ...next, ...after },
    request: asked && Uint8Array.of(1),
    dataEnd
  }

  return whyNotChange({ segment: someId(5), descriptor }, seal, {
    ...{ now: 10_000_000, members, partitions: 3, recoveryKeys: ['current'], kept, allowed: {} },
    wasRemoved: () => false,
    incarnationOf: () => undefined,
    request: asked && { author: 'admin', number: 5, gaps: 0, ...asked },
    may: peer => peer === 'admin',
    ...view
  })?.name
}

function withSettings (settings: Partial<Settings>): Partial<Descriptor> {
  return { settings: { ...present.settings, ...settings } }
}

describe('a voter', () => {
  const on = (...nodes: number[]): Partial<Descriptor> => ({ shards: nodes.map(shardOf) })
  const renewed = { shards: [shardOf(0), shardOf(1), { ...shardOf(3), incarnation: 'new' }] }
  const retaining = (bounds: object): Partial<Descriptor> =>
    withSettings({ retention: { bytes: 0, ageMs: 0, segments: 0, ...bounds } })
  const all = { firstKept: { number: 6, id: OWN_ID, height: 61 } }
  const hash = new Uint8Array(32)
  const compacted = {
    ...{ companion: someId(9), planHeight: 0, planHash: hash, manifestHeight: 9, manifestHash: hash, time: 1 },
    ...{ records: 1, bytes: 100, start: 0, deletesEnd: 0, agedBelow: 0, agedSince: 0 }
  }
  const audited = { allowed: { generation: { horizon: firstKept, compacted } } }
  const four = { after: withSettings({ replication: 4 }), asked: { change: { replication: 4 } } }

  const cases: ReadonlyArray<[string, string | undefined, Case]> = [
    ['an ordinary roll, whatever its catalog says', VOTE, { after: on(2, 0, 1), view: { members: [] } }],
    ['other active members', VOTE, { after: on(0, 1, 3) }],
    ['too few shards', BUSY, { after: on(0, 1) }],
    ['too many shards', BUSY, { after: on(0, 1, 2, 3) }],
    ['a shard on a node that is not a member', BUSY, { after: on(0, 1, 7) }],
    ['a shard on a draining node', BUSY, {
      after: on(0, 1, 3),
      view: { members: members.with(3, { ...shardOf(3), isDraining: true } as never) }
    }],
    ['an unknown incarnation', BUSY, { after: renewed }],
    ['an incarnation that its node has reported', VOTE, { after: renewed, view: { incarnationOf: () => 'new' } }],
    ['shards, before its catalog has the present ones', BUSY, { after: on(0), view: { members: members.slice(0, 1) } }],
    ['fewer shards after removals', VOTE, {
      after: on(0),
      view: { members: members.slice(0, 1), wasRemoved: () => true }
    }],

    ["an admin's lock", VOTE, { after: 'lock', asked: { lock: true } }],
    ['a lock without a request', UNASKED, { after: 'lock' }],
    ['a lock with a request for something else', UNASKED, { after: 'lock', asked: { trimBefore: 0 } }],
    ['a lock of the catalog', UNASKED, {
      before: withSettings({ name: 'catalog' }),
      after: 'lock',
      asked: { lock: true }
    }],
    ["an admin's lock of a group's stream", UNASKED, {
      before: withSettings({ name: 'jobs/groups/workers' }),
      after: 'lock',
      asked: { lock: true }
    }],
    ["an admin's trim of a group's stream", UNASKED, {
      before: withSettings({ name: 'jobs/groups/workers' }),
      after: { firstKept },
      asked: { trimBefore: 50 }
    }],
    ["an admin's durability interval for an id log", UNASKED, {
      before: withSettings({ name: 'jobs/groups/~ids' }),
      after: withSettings({ name: 'jobs/groups/~ids', durability: 'interval' }),
      asked: { change: { durability: 'interval' } }
    }],
    ['the request of a peer without the right', DENIED, { after: 'lock', asked: { lock: true, author: 'node' } }],
    ['a retention from a peer that may only alter', DENIED, {
      after: retaining({ bytes: 1 }),
      asked: { change: { retention: { bytes: 1, ageMs: 0, segments: 0 } } },
      view: { may: (_, right) => right === 'alter' }
    }],
    ['a request for an earlier segment that is still unused', VOTE, { ...four, asked: { ...four.asked, number: 4 } }],
    ['a request from before the last one', BUSY, { ...four, asked: { ...four.asked, number: 3 } }],
    ['a request for a later segment', BUSY, { ...four, asked: { ...four.asked, number: 6 } }],
    ['a request from before a recovery', BUSY, { ...four, before: { lastRecovery: { number: 5, gaps: 9 } } }],
    ['a seal that leaves its request usable', UNASKED, { ...four, after: { ...four.after, requestsFrom: 4 } }],
    ['a seal that makes old requests usable', UNASKED, { after: { requestsFrom: 0 } }],

    ['the requested settings', VOTE, four],
    ['settings without a request', UNASKED, { after: four.after }],
    ['more than the requested settings', UNASKED, { ...four, after: withSettings({ replication: 4, erasable: true }) }],
    ['settings that a feature allows', VOTE, { after: four.after, view: { allowed: four.asked } }],
    ["the catalog's partitions", VOTE, { after: withSettings({ partitions: 3 }) }],
    ['more partitions than the catalog has', BUSY, { after: withSettings({ partitions: 4 }) }],
    ['fewer partitions', BUSY, { before: withSettings({ partitions: 3 }), after: withSettings({ partitions: 2 }) }],
    ["the catalog's recovery keys", VOTE, { after: { recoveryKeys: ['current'] } }],
    ['other recovery keys', BUSY, { after: { recoveryKeys: ['own'] } }],

    ['a requested trim', VOTE, { after: { firstKept }, asked: { trimBefore: 55 } }],
    ['a trim beyond the request', BUSY, { after: { firstKept }, asked: { trimBefore: 49 } }],
    ['a trim without a request', BUSY, { after: { firstKept } }],
    ['a trim with a false height', BUSY, {
      after: { firstKept: { ...firstKept, height: 1 } },
      asked: { trimBefore: 55 }
    }],
    ['a trim that a feature allows', VOTE, { after: { firstKept }, view: { allowed: { trimBefore: 50 } } }],
    ['a trim beyond what a feature allows', BUSY, { after: { firstKept }, view: { allowed: { trimBefore: 49 } } }],
    ['a trim that keeps enough bytes', VOTE, { before: retaining({ bytes: 500 }), after: { firstKept } }],
    ['a trim that keeps too few bytes', BUSY, { before: retaining({ bytes: 501 }), after: { firstKept } }],
    ['a trim of expired segments', VOTE, { before: retaining({ ageMs: 5_000 }), after: { firstKept } }],
    ['a trim of segments that its clock keeps', BUSY, { before: retaining({ ageMs: 5_001 }), after: { firstKept } }],
    ['a requested trim of everything', VOTE, {
      after: all,
      dataEnd: 59,
      asked: { trimBefore: 59 },
      view: { lastTimestamp: 1 }
    }],
    ['a trim of everything, with later records', BUSY, {
      after: all,
      dataEnd: 60,
      asked: { trimBefore: 59 },
      view: { lastTimestamp: 1 }
    }],
    ["a trim of blocks that aren't committed", BUSY, { after: all, dataEnd: 59, asked: { trimBefore: 59 } }],
    ['a trim of everything after its last block has expired', VOTE, {
      before: retaining({ ageMs: 1 }),
      after: all,
      dataEnd: 59,
      view: { lastTimestamp: 1 }
    }],
    ['a trim of everything with a recent block', BUSY, {
      before: retaining({ ageMs: 1 }),
      after: all,
      dataEnd: 59,
      view: { lastTimestamp: 10_000_000 }
    }],

    ['the generation that it has audited', VOTE, { after: { firstKept, compacted }, view: audited }],
    ['a generation without an audit', BUSY, { after: { firstKept, compacted } }],
    ['another result than that of its audit', BUSY, {
      after: { firstKept, compacted: { ...compacted, records: 0 } },
      view: audited
    }],
    ['another horizon than that of its audit', BUSY, { after: { ...all, compacted }, view: audited }],
    ['the loss of a generation', BUSY, {
      before: { firstKept: { ...firstKept, id: OWN_ID }, compacted },
      after: { firstKept, compacted: undefined }
    }]
  ]
  for (const [what, expected, given] of cases) {
    it(`${expected == null ? 'votes for' : 'refuses'} ${what}`, () => {
      expect(judge(given)).to.equal(expected)
    })
  }
})
