/** Requests and responses of calls, whose bytes must not change. */
import { someId, somePeer } from './world.js'
import type { Certificate, Settings } from '../../src/chain/index.js'
import type { NodeStatus } from '../../src/protocols/admin/service.js'
import type { LookupAnswer, SegmentInfo } from '../../src/protocols/directory/service.js'
import type { OpenProof } from '../../src/protocols/open/service.js'

const NONCE = 'ab'.repeat(16)

const settings: Settings = {
  name: 'orders',
  replication: 3,
  segmentBytes: 64 * 1024 * 1024,
  batchBytesMax: 1024 * 1024,
  durability: 'interval',
  writers: ['*'],
  readers: ['a', 'b'],
  admins: [],
  retention: { bytes: 2 ** 50, ageMs: 1000, segments: 7 }
}

const receipt = (byte: number): Certificate => ({
  stream: someId(3),
  segment: someId(4),
  epoch: 3,
  end: 4,
  hash: Buffer.alloc(32, byte),
  root: Buffer.alloc(32),
  signatures: [{ peerId: somePeer(1), incarnation: NONCE, signature: Buffer.alloc(64, byte) }]
})

const status: NodeStatus = {
  peerId: 'p1',
  cluster: someId(1),
  addresses: ['/ip4/127.0.0.1/tcp/1'],
  startedAtMs: 1_700_000_000_000,
  version: '1.2.3',
  levelMax: 1,
  level: 1,
  nodes: [{
    peerId: 'p2',
    name: 'pod-1',
    number: 2,
    replacedBy: 'p3',
    addresses: ['/ip4/127.0.0.1/tcp/2'],
    connected: true
  }],
  freeBytes: 2 ** 45,
  sealed: 12,
  tickets: [
    { key: somePeer(2), uses: 3, until: 1_800_000_000_000_000, by: somePeer(1) },
    { key: somePeer(3), uses: 2 ** 32 - 1, until: Number.MAX_SAFE_INTEGER }
  ],
  shards: [
    {
      stream: someId(3),
      name: 'orders',
      segment: someId(4),
      number: 2,
      state: 'opened',
      role: 'master',
      epoch: 3,
      end: 2 ** 32 - 1,
      durableEnd: 2 ** 31,
      commitEnd: 98,
      endKnown: false,
      bytes: 0,
      lastTimestamp: 0
    },
    {
      stream: someId(3),
      name: 'orders',
      segment: someId(5),
      number: 1,
      state: 'quarantined',
      role: 'none',
      epoch: 1,
      end: 10,
      durableEnd: 10,
      commitEnd: 10,
      endKnown: true,
      bytes: 0,
      lastTimestamp: 0,
      reason: 'a bad block'
    }
  ],
  forks: [{ name: 'orders', height: 3, first: receipt(5), second: receipt(6), foundAt: 1_700_000_000_000_000 }]
}

const segment: SegmentInfo = {
  segment: someId(2),
  number: 4,
  baseHeight: 2 ** 40,
  baseTimestamp: 1_700_000_000_000_000,
  shards: [{ peerId: 'p1', incarnation: NONCE, zone: 'z' }, { peerId: 'p2', incarnation: NONCE, zone: '' }],
  sealed: false
}
const found: LookupAnswer = {
  stream: someId(1),
  name: 'orders',
  genesisBytes: Buffer.from('genesis'),
  segments: [{ ...segment, number: 3, sealed: true }, segment],
  tail: segment,
  master: { peerId: 'p1', addresses: ['/ip4/127.0.0.1/tcp/1/p2p/p1'] },
  epoch: 9,
  locked: true,
  peers: [{ peerId: 'p1', addresses: ['/ip4/127.0.0.1/tcp/1/p2p/p1'] }, { peerId: 'p2', addresses: [] }]
}

const openProof: OpenProof = {
  sealFrame: Buffer.alloc(40, 1),
  certificate: receipt(5),
  producersFrames: [Buffer.alloc(13, 2), Buffer.alloc(14, 3)],
  lastData: Buffer.alloc(32, 4),
  lastDataSegment: someId(5)
}

const room = { incarnation: 'cd'.repeat(16), roomBytes: 2 ** 40, masterships: 3, clockMs: 0 }
const key = { stream: someId(1), number: 3, nonce: NONCE }

/**
 * Questions and answers, by protocol and call, in the words of the services. A call without an answer has none here.
 */
export const CALL_EXAMPLES: Record<string, Record<string, { readonly request?: unknown, readonly answer?: unknown }>> =
  {
    admin: {
      createStream: {
        request: { settings, nonce: NONCE },
        answer: { stream: someId(6), genesisBytes: Buffer.from('genesis') }
      },
      listStreams: {
        request: {},
        answer: [{ name: 'orders', stream: someId(6), replication: 3, segmentBytes: 64 * 1024 * 1024 }]
      },
      listRemoved: {
        request: {},
        answer: [{
          name: 'orders',
          stream: someId(6),
          replication: 3,
          segmentBytes: 64 * 1024 * 1024,
          purgeAt: 1_800_000_000_000_000
        }]
      },
      lockStream: { request: { stream: someId(6) } },
      changeStream: {
        request: {
          stream: someId(6),
          change: {
            replication: 5,
            readers: [somePeer(1)],
            writers: [],
            retention: { bytes: 0, ageMs: 1000, segments: 0 }
          }
        },
        answer: Buffer.from('descriptor')
      },
      trimStream: { request: { stream: someId(6), before: 2 ** 40 }, answer: Buffer.from('descriptor') },
      status: { answer: status },
      checkCommand: { request: Buffer.from('command'), answer: 76 },
      command: { request: Buffer.from('command'), answer: 77 },
      present: { request: Buffer.from('a credential'), answer: 1_800_000_000_000_000 },
      catalogSnapshot: {
        request: { from: 0 },
        answer: { end: 5, hash: Buffer.alloc(32, 7), state: Buffer.from('a state') }
      },
      askHeld: {
        request: { peer: somePeer(1), after: someId(3) },
        answer: [{
          segment: someId(4),
          name: 'orders',
          number: 3,
          isOpen: false,
          isHere: true,
          copies: 3,
          shards: 3,
          bytes: 65_536,
          lacks: false,
          stream: someId(1)
        }]
      },
      askObstacles: {
        request: { peer: somePeer(1), reserve: true, away: [somePeer(2)] },
        answer: [{ reason: 'no-majority', stream: 'orders', number: 3, nodes: [somePeer(2)] }]
      },
      introduce: { request: [{ peerId: somePeer(1), addresses: ['/ip4/10.0.0.1/tcp/4001'] }], answer: 1 },
      listErasures: {
        request: { stream: someId(1), after: 7, heights: { from: 3, to: 2 ** 40 } },
        answer: [{
          height: 9,
          ranges: [{ from: 3, to: 4 }, { from: 300, to: 2 ** 33 }],
          records: 2 ** 33,
          by: somePeer(1),
          reference: 'TICKET-9',
          requestedAt: 1_700_000_000_000_000,
          dueAt: 1_700_000_001_000_000,
          due: 11
        }, {
          height: 10,
          ranges: [],
          records: 1,
          by: somePeer(1),
          reference: '',
          requestedAt: 1,
          dueAt: 2,
          canceled: 12
        }]
      },
      recoveryKeys: { request: undefined, answer: ['a key'] },
      stateErased: { request: { nonce: 'ab'.repeat(16), stream: someId(1) }, answer: Buffer.from('a statement') },
      attest: {
        request: { segments: [someId(3), someId(4)], nonce: 'ab'.repeat(16) },
        answer: Buffer.from('a statement')
      },
      askAccess: {
        request: { peer: somePeer(1), pattern: 'orders.*' },
        answer: [
          { subject: '*', right: 'read', pattern: 'orders.eu', until: 1_800_000_000_000_000, by: 'p1', height: 9 },
          { subject: 'a', right: 'admin', pattern: 'orders.eu', height: 0 }
        ]
      },
      scrub: {
        request: { start: true, segment: someId(4) },
        answer: { running: true, segments: 3, of: 7, bytes: 2 ** 40, damaged: 1, indexesMade: 2 }
      }
    },
    directory: {
      lookup: { request: { key: { segment: someId(2) }, fromNumber: 7, limit: 2 }, answer: found },
      seals: {
        request: { stream: someId(1), from: 3, limit: 2 },
        answer: [{ frameBytes: Buffer.alloc(40, 1), certificate: receipt(5) }]
      },
      certify: {
        request: { stream: someId(1), segment: someId(2), height: 4 },
        answer: { receipt: receipt(5), path: [Buffer.alloc(32, 6), Buffer.alloc(32, 7)] }
      },
      confirmName: { request: { name: 'orders', stream: someId(1) }, answer: [someId(2)] }
    },
    open: {
      open: {
        request: {
          segment: someId(2),
          openProof
        }
      }
    },
    reserve: {
      reserve: { request: { ...key, capacity: 64 * 1024 * 1024, leaseMs: 60_000 }, answer: room },
      room: { answer: room },
      release: { request: key }
    },
    observe: {
      watch: {
        request: { since: 'start-1-7', waitMs: 10_000, progressMs: 5_000 },
        answer: { cursor: 'start-1-8', status, isAll: false, gone: [someId(5)] }
      },
      history: {
        request: { afterMs: 1_700_000_000_000 },
        answer: {
          endMs: 1_700_000_070_000,
          everyMs: 30_000,
          count: 2,
          values: new Map([[someId(3), Float32Array.of(0.5, 1e9)]])
        }
      },
      byteHistory: {
        request: { afterMs: 1_700_000_000_000 },
        answer: {
          endMs: 1_700_000_070_000,
          everyMs: 30_000,
          count: 2,
          values: new Map([[someId(3), Float32Array.of(0.5, 1e9)]])
        }
      },
      metrics: {
        request: { afterMs: 1_700_000_000_000 },
        answer: {
          endMs: 1_700_000_010_000,
          everyMs: 5_000,
          count: 2,
          values: new Map([['catenary_forks', Float32Array.of(0, 1)]])
        }
      },
      lags: {
        request: { afterMs: 1_700_000_000_000 },
        answer: {
          endMs: 1_700_000_040_000,
          everyMs: 30_000,
          count: 1,
          values: new Map([[someId(3), Float32Array.of(0.5)]])
        }
      },
      logLines: {
        request: { after: 3 },
        answer: [{ number: 4, atMs: 1_700_000_000_000, level: 'info', part: 'node', message: 'started' }]
      }
    }
  }
