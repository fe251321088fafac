import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import {
  DeadlineError,
  InvalidArgumentError,
  NoSpaceError,
  NotAdmittedError,
  NotMasterError,
  ProtocolError,
  StreamExistsError,
  StreamNotFoundError
} from '../../src/base/errors.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { OPEN } from '../../src/protocols/open/calls.js'
import { decodeOpenProof, encodeOpenProof } from '../../src/protocols/open/codec.js'
import { RESERVE } from '../../src/protocols/reserve/calls.js'
import {
  decodeQuestion,
  decodeReply,
  dialCalls,
  encodeQuestion,
  encodeReply,
  serveCalls
} from '../../src/protocols/wire/calls.js'
import { IdleStreamPool } from '../../src/protocols/wire/idle-stream-pool.js'
import { LISTED_MAX, LOOKUP_SEGMENTS_MAX } from '../../src/chain/pb/options.pb.js'
import { giveUpSignal } from '../patience.js'
import { uncheckedMessage } from '../unchecked-message.js'
import { allowAll, MiB, rejection, someId, somePeer, until, World } from './world.js'
import type { Certificate, Settings } from '../../src/chain/index.js'
import type { AdminService } from '../../src/protocols/admin/calls.js'
import type { NodeStatus } from '../../src/protocols/admin/service.js'
import type { LookupAnswer, LookupRequest, SegmentInfo } from '../../src/protocols/directory/service.js'
import type { OpenProof, OpenRequest } from '../../src/protocols/open/service.js'
import type { TestNode } from './world.js'

const NONCE = 'ab'.repeat(16)

/** `Uint8Array`s and Buffers alike, so that they can be compared. */
function plain<T> (value: T): unknown {
  return JSON.parse(
    JSON.stringify(
      value,
      (_key, entry: unknown) =>
        entry instanceof Uint8Array || (entry as { type?: string } | null)?.type === 'Buffer'
          ? Buffer.from(entry as Uint8Array).toString('hex')
          : entry
    )
  ) as unknown
}

const notAsked = async (): Promise<never> => {
  throw new Error('no receipt is expected here')
}

describe('unary calls', () => {
  const world = new World()
  let node: TestNode
  let peer: TestNode
  beforeEach(async () => {
    ;[node, peer] = [await world.node(), await world.node()]
  })
  afterEach(async () => {
    await world.close()
  })

  describe('directory/1', () => {
    const segment: SegmentInfo = {
      segment: someId(2),
      number: 4,
      baseHeight: 2 ** 40,
      baseTimestamp: 1_700_000_000_000_000,
      shards: [{ peerId: 'p1', incarnation: NONCE, zone: 'z' }, { peerId: 'p2', incarnation: NONCE, zone: '' }],
      sealed: false
    }
    const answer: LookupAnswer = {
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

    it('look up a stream by name, id and segment, and return the whole answer', async () => {
      const asked: LookupRequest[] = []
      await serveCalls(node.gate, DIRECTORY, {
        seals: async () => [],
        certify: notAsked,
        confirmName: notAsked,
        async lookup (request, from) {
          expect(from).to.equal(peer.peerId)
          asked.push(request)
          return answer
        }
      }, allowAll)
      const requests: LookupRequest[] = [
        { key: { name: 'orders' }, limit: 1 },
        { key: { stream: someId(1) }, fromNumber: 0, limit: 100 },
        { key: { segment: someId(2) }, fromNumber: 7, limit: 2 }
      ]
      for (const request of requests) {
        expect(plain(await dialCalls(peer.network, DIRECTORY).lookup(node.where, request, giveUpSignal()))).to.deep
          .equal(plain(answer))
      }

      expect(plain(asked)).to.deep.equal(plain(requests))
    })

    const lookup = async (name: string, signal = giveUpSignal()): Promise<LookupAnswer> =>
      await dialCalls(peer.network, DIRECTORY).lookup(node.where, { key: { name }, limit: 1 }, signal)

    it("are answered concurrently: those beyond the peer's limit wait", async () => {
      let atOnce = 0
      let maxConcurrent = 0
      await serveCalls(node.gate, DIRECTORY, {
        seals: async () => [],
        certify: notAsked,
        confirmName: notAsked,
        lookup: async () => {
          maxConcurrent = Math.max(maxConcurrent, ++atOnce)
          await nextTurn()
          atOnce--
          return answer
        }
      }, allowAll)
      // stock libp2p drops a connection that has many streams before it is set up
      await lookup('first')
      const asked = Array.from({ length: 200 }, async (_, index) => await lookup(`stream-${index}`, giveUpSignal()))

      expect((await Promise.all(asked)).every(({ name }) => name === answer.name)).to.equal(true)
      expect(maxConcurrent).to.be.within(2, DIRECTORY.maxConcurrent)
    })

    const streams = (): string[] =>
      peer.libp2p.getConnections().flatMap(({ streams }) =>
        streams.filter(({ protocol }) => protocol === DIRECTORY.protocol).map(({ id }) => id)
      )

    it('share a stream if they follow one another, which is closed when no more follow', async () => {
      await serveCalls(
        node.gate,
        DIRECTORY,
        { seals: async () => [], certify: notAsked, confirmName: notAsked, lookup: async () => answer },
        allowAll
      )
      await lookup('first')
      const [first] = streams()
      await lookup('second')
      await rejection(
        dialCalls(peer.network, DIRECTORY).lookup(node.where, { key: { name: 'third' }, limit: 1 }, AbortSignal.abort())
      )
      await lookup('fourth')
      expect(streams()).to.deep.equal([first])

      IdleStreamPool.of(peer.network).endAll()
      await until(() => streams().length === 0)
      expect(await lookup('fifth')).to.have.property('name', answer.name)
      expect(node.errors).to.deep.equal([])
    })

    it('use another stream if the node closes one after an answer, or because it was idle', async () => {
      const asked: Uint8Array[] = []
      await node.gate.serve({
        protocol: DIRECTORY.protocol,
        nodesOnly: false,
        messageBytesMax: 1024,
        streamsMax: 8,
        handle: async channel => {
          asked.push((await channel.read())!)
          channel.send(encodeReply(DIRECTORY, 'lookup', answer))
        }
      })
      for (let questions = 1; questions <= 50; questions++) {
        expect(await lookup('orders')).to.have.property('name', answer.name)
        expect(asked).to.have.length(questions)
      }
    })

    it('end immediately if they are cancelled while they wait, and are never sent', async () => {
      const asked: string[] = []
      const answering = Promise.withResolvers<LookupAnswer>()
      await serveCalls(node.gate, DIRECTORY, {
        seals: async () => [],
        certify: notAsked,
        confirmName: notAsked,
        lookup: async ({ key }) => {
          const name = Object.values(key)[0] as string
          asked.push(name)
          return name === 'first' ? answer : await answering.promise
        }
      }, allowAll)
      await lookup('first')
      const others = Array.from(
        { length: DIRECTORY.maxConcurrent / 2 },
        async (_, index) => await lookup(`stream-${index}`)
      )
      const reason = new DeadlineError('given up')
      const controller = new AbortController()
      const last = rejection(lookup('last', controller.signal))
      await until(() => asked.length === 1 + others.length)
      controller.abort(reason)

      expect(await last).to.equal(reason)
      answering.resolve(answer)
      await Promise.all(others)
      expect(await lookup('one more')).to.have.property('name', answer.name)
      expect(asked).not.to.include('last')
    })

    it('return the class of the error if a stream is not found', async () => {
      await serveCalls(node.gate, DIRECTORY, {
        seals: async () => [],
        certify: notAsked,
        confirmName: notAsked,
        lookup: async () => {
          throw new StreamNotFoundError('orders')
        }
      }, allowAll)

      expect(
        await rejection(
          dialCalls(peer.network, DIRECTORY).lookup(node.where, { key: { name: 'orders' }, limit: 1 }, giveUpSignal())
        )
      ).to.be.instanceOf(StreamNotFoundError)
    })

    it("abort the sender's stream if they are empty, and report that", async () => {
      await serveCalls(
        node.gate,
        DIRECTORY,
        { seals: async () => [], certify: notAsked, confirmName: notAsked, lookup: async () => answer },
        allowAll
      )

      expect(
        await rejection(
          dialCalls(peer.network, DIRECTORY).lookup(node.where, { key: { name: '' }, limit: 1 }, giveUpSignal())
        )
      ).to.be.instanceOf(ProtocolError).with.property('message', 'LookupKey.name is empty')
      await until(() => node.errors.length === 1)
      expect(node.errors[0]).to.be.instanceOf(ProtocolError)
    })

    it("abort the sender's stream if they are too long", async () => {
      await serveCalls(
        node.gate,
        DIRECTORY,
        { seals: async () => [], certify: notAsked, confirmName: notAsked, lookup: async () => answer },
        allowAll
      )

      expect(
        await rejection(
          dialCalls(peer.network, DIRECTORY).lookup(
            node.where,
            { key: { name: 'x'.repeat(2000) }, limit: 1 },
            giveUpSignal()
          )
        )
      ).to.be.instanceOf(ProtocolError)
    })

    it("time out if the node doesn't answer", async () => {
      await serveCalls(node.gate, DIRECTORY, {
        seals: async () => [],
        certify: notAsked,
        confirmName: notAsked,
        lookup: async () => await new Promise<LookupAnswer>(() => undefined)
      }, allowAll)
      const err = await rejection(
        dialCalls(peer.network, DIRECTORY).lookup(node.where, { key: { name: 'x' }, limit: 1 }, AbortSignal.timeout(50))
      )

      expect(err.name).to.equal('TimeoutError')
    })

    it('keep lists within their limits', () => {
      const many = {
        ...answer,
        segments: Array.from({ length: 2000 }, () => segment),
        peers: Array.from({ length: 300 }, (_, index) => ({
          peerId: `q${index}`,
          addresses: Array.from({ length: 20 }, () => '/ip4/1.2.3.4/tcp/1')
        }))
      }
      const arrived = decodeReply(DIRECTORY, 'lookup', encodeReply(DIRECTORY, 'lookup', many), 'p1')
      expect(arrived.segments.length).to.equal(LOOKUP_SEGMENTS_MAX)
      expect(arrived.peers.length).to.equal(256)
      expect(arrived.peers[1]!.addresses.length).to.equal(16)
      expect(arrived.master).to.deep.equal(answer.master)

      const result = uncheckedMessage('protocols/directory/directory.proto', 'DirectoryResult')
      const over = result.encode({
        lookup: {
          ...result.decode(encodeReply(DIRECTORY, 'lookup', answer)).lookup as object,
          peers: Array.from({ length: 257 }, () => ({ peerId: 'p', addresses: [] }))
        }
      })
      expect(() => decodeReply(DIRECTORY, 'lookup', over, 'p1')).to.throw(ProtocolError)
      expect(
        decodeQuestion(DIRECTORY, encodeQuestion(DIRECTORY, 'lookup', { key: { name: 'x' }, limit: 1_000_000 })).request
      ).to.have.property('limit', LOOKUP_SEGMENTS_MAX)
    })
  })

  describe('admin/1', () => {
    const settings: Settings = {
      name: 'orders',
      replication: 3,
      segmentBytes: 64 * MiB,
      batchBytesMax: MiB,
      durability: 'interval',
      writers: ['*'],
      readers: ['a', 'b'],
      admins: []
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
      nodes: [{ peerId: 'p2', addresses: ['/ip4/127.0.0.1/tcp/2'], connected: true }],
      freeBytes: 2 ** 45,
      sealed: 12,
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
          bytes: 2 ** 33,
          lastTimestamp: 1_700_000_000_000_001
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
    const service = {
      createStream: async (request, from) => {
        expect(from).to.equal(peer.peerId)
        if (request.settings.name === 'taken') {
          throw new StreamExistsError('taken', someId(9))
        }
        return { stream: someId(6), genesisBytes: Buffer.from(JSON.stringify(request)) }
      },
      listRemoved: async () => [],
      listStreams: async () => [{ name: 'orders', stream: someId(6), replication: 3, segmentBytes: 64 * MiB }],
      lockStream: async ({ stream }) => {
        throw new NotMasterError(stream, 'p2')
      },
      trimStream: async () => Buffer.from('descriptor'),
      changeStream: async ({ change }) => Buffer.from(JSON.stringify(change)),
      status: async () => status,
      checkCommand: async bytes => bytes.length,
      confirmCommand: async ({ height }) => height,
      command: async bytes => bytes.length,
      introduce: async nodes => nodes.length,
      recoveryKeys: async () => [],
      addPartitions: async () => [],
      kafkaDefaults: async () => ({ partitions: 1, autoCreateTopics: true }),
      listErasures: async () => [],
      mayEraseUntil: async () => 0,
      confirmPartition: async () => ({ peerId: '', incarnation: '', signature: new Uint8Array(0) }),
      stateErased: async ({ nonce }) => Buffer.from(nonce),
      askHeld: async ({ peer }) => [{
        stream: someId(1),
        segment: someId(4),
        name: peer,
        number: 3,
        isOpen: false,
        isHere: true,
        copies: 3,
        shards: 3,
        bytes: 65_536,
        lacks: true
      }],
      askObstacles: async ({ peer }) => [{
        reason: 'no-majority',
        stream: 'orders',
        number: 3,
        nodes: [peer ?? 'none']
      }],
      present: async bytes => bytes.length,
      attest: async () => Buffer.from('a statement'),
      askAccess: async () => [],
      catalogSnapshot: async () => undefined,
      scrub: async (request, from) => {
        expect(from).to.equal(peer.peerId)
        return {
          running: request.start,
          segments: 3,
          of: 7,
          bytes: 2 ** 40,
          damaged: request.segment === someId(4) ? 1 : 0,
          indexesMade: 2
        }
      }
    } satisfies Partial<AdminService> as unknown as AdminService

    it('creates, lists, locks and describes streams', async () => {
      await serveCalls(node.gate, ADMIN, service, allowAll)
      const request = {
        settings: { ...settings, retention: { bytes: 2 ** 50, ageMs: 1000, segments: 7 } },
        nonce: NONCE
      }
      const created = await dialCalls(peer.network, ADMIN).createStream(node.where, request, giveUpSignal())

      expect(created.stream).to.equal(someId(6))
      expect(JSON.parse(Buffer.from(created.genesisBytes).toString())).to.deep.equal(request)
      expect(await dialCalls(peer.network, ADMIN).listStreams(node.where, {}, giveUpSignal())).to.deep.equal([{
        name: 'orders',
        stream: someId(6),
        replication: 3,
        segmentBytes: 64 * MiB
      }])
      expect(plain(await dialCalls(peer.network, ADMIN).status(node.where, giveUpSignal()))).to.deep.equal(
        plain(status)
      )
      expect(
        await rejection(dialCalls(peer.network, ADMIN).lockStream(node.where, { stream: someId(6) }, giveUpSignal()))
      ).to.be
        .instanceOf(NotMasterError).with.property('master', 'p2')
      const taken = await rejection(
        dialCalls(peer.network, ADMIN).createStream(node.where, {
          settings: { ...settings, name: 'taken' },
          nonce: NONCE
        }, giveUpSignal())
      )
      expect(taken).to.be.instanceOf(StreamExistsError).with.property('stream', someId(9))
    })

    it('starts the verification of segments, and returns its progress', async () => {
      await serveCalls(node.gate, ADMIN, service, allowAll)

      expect(await dialCalls(peer.network, ADMIN).scrub(node.where, { start: true }, giveUpSignal()))
        .to.deep.equal({ running: true, segments: 3, of: 7, bytes: 2 ** 40, damaged: 0, indexesMade: 2 })
      expect(
        await dialCalls(peer.network, ADMIN).scrub(node.where, { start: false, segment: someId(4) }, giveUpSignal())
      ).to.include({ running: false, damaged: 1 })
    })

    it('returns an empty list', async () => {
      await serveCalls(node.gate, ADMIN, { ...service, listStreams: async () => [] }, allowAll)

      expect(await dialCalls(peer.network, ADMIN).listStreams(node.where, {}, giveUpSignal())).to.deep.equal([])
    })

    it("leaves out a retention that isn't set", () => {
      const question = decodeQuestion(ADMIN, encodeQuestion(ADMIN, 'createStream', { settings, nonce: NONCE }))

      expect(question).to.deep.equal({ name: 'createStream', request: { settings, nonce: NONCE } })
    })

    it('fits the longest list with the longest names into an answer', () => {
      const streams = Array.from({ length: LISTED_MAX + 1 }, () => ({
        name: 'n'.repeat(255),
        stream: someId(1),
        replication: 9,
        segmentBytes: 2 ** 30
      }))
      const bytes = encodeReply(ADMIN, 'listStreams', streams)

      expect(bytes.length).to.be.below(ADMIN.answerBytesMax)
      expect(decodeReply(ADMIN, 'listStreams', bytes, 'p1')).to.have.length(LISTED_MAX)
      const shards = Array.from({ length: LISTED_MAX + 1 }, () => ({
        ...status.shards[1]!,
        name: 'n'.repeat(255),
        reason: 'r'.repeat(200)
      }))
      expect(encodeReply(ADMIN, 'status', { ...status, shards }).length).to.be.below(ADMIN.answerBytesMax)
    })

    it('rejects invalid requests', () => {
      const bytes = encodeQuestion(ADMIN, 'createStream', {
        settings: { ...settings, writers: Array.from({ length: 257 }, () => 'p') },
        nonce: NONCE
      })
      expect(() => decodeQuestion(ADMIN, bytes)).to.throw(ProtocolError)
      expect(() => decodeQuestion(ADMIN, encodeQuestion(ADMIN, 'createStream', { settings, nonce: 'ab' }))).to.throw(
        ProtocolError
      )
      expect(() => decodeQuestion(ADMIN, new Uint8Array(0))).to.throw(ProtocolError)
    })
  })

  describe('open/1', () => {
    const certificate: Certificate = {
      stream: someId(1),
      segment: someId(2),
      epoch: 3,
      end: 4,
      hash: Buffer.alloc(32, 5),
      root: Buffer.alloc(32),
      signatures: [{ peerId: somePeer(1), incarnation: NONCE, signature: Buffer.alloc(64, 1) }]
    }
    const openProof: OpenProof = {
      sealFrame: Buffer.alloc(4096, 1),
      certificate,
      producersFrames: [Buffer.alloc(136, 2), Buffer.alloc(144, 3)],
      lastData: Buffer.alloc(32, 4),
      lastDataSegment: someId(5)
    }

    it('opens a segment with all that it needs', async () => {
      const request: OpenRequest = {
        segment: someId(2),
        openProof
      }
      let got: OpenRequest | undefined
      await serveCalls(node.gate, OPEN, {
        open: async request => {
          got = request
        }
      }, allowAll)
      await dialCalls(peer.network, OPEN).open(node.where, request, giveUpSignal())

      expect(plain(got)).to.deep.equal(plain(request))
    })

    it('returns the class of the error if an Open is rejected', async () => {
      await serveCalls(node.gate, OPEN, {
        open: async () => {
          throw new NoSpaceError(100, 5)
        }
      }, allowAll)

      expect(
        await rejection(
          dialCalls(peer.network, OPEN).open(
            node.where,
            { segment: someId(2), openProof },
            giveUpSignal()
          )
        )
      ).to.be.instanceOf(NoSpaceError).with.property('availableBytes', 5)
    })

    it('stores the data of an Open unchanged', () => {
      const genesis: OpenProof = { genesisBytes: Buffer.from('genesis'), producersFrames: [] }

      expect(plain(decodeOpenProof(encodeOpenProof(openProof)))).to.deep.equal(plain(openProof))
      expect(plain(decodeOpenProof(encodeOpenProof(genesis)))).to.deep.equal(plain(genesis))
    })

    it('only accepts nodes', async () => {
      node.members = new Set()
      await serveCalls(node.gate, OPEN, {
        open: async () => {
          throw new Error('never')
        }
      }, allowAll)

      expect(
        await rejection(
          dialCalls(peer.network, OPEN).open(
            node.where,
            { segment: someId(2), openProof },
            giveUpSignal()
          )
        )
      ).to.be.instanceOf(NotAdmittedError)
      expect(node.gate.refused).to.equal(1)
    })

    it('rejects a node that has left the cluster on the stream that it already had', async () => {
      node.members = new Set([peer.peerId])
      let opened = 0
      await serveCalls(node.gate, OPEN, {
        open: async () => {
          opened++
        }
      }, allowAll)
      const open = async (): Promise<void> => {
        await dialCalls(peer.network, OPEN).open(
          node.where,
          { segment: someId(2), openProof },
          giveUpSignal()
        )
      }
      await open()
      node.members.clear()

      expect(await rejection(open())).to.be.instanceOf(NotAdmittedError)
      expect(opened).to.equal(1)
    })

    it('aborts the stream of a sender whose request opens nothing', () => {
      expect(() =>
        decodeQuestion(
          OPEN,
          uncheckedMessage('protocols/open/open.proto', 'OpenCall').encode({ open: { segment: Buffer.alloc(32) } })
        )
      ).to.throw(ProtocolError, 'openProof is missing')
    })

    it('has the same bytes as before', () => {
      const genesis: OpenProof = { genesisBytes: Buffer.from('genesis'), producersFrames: [] }
      expect(
        Buffer.from(encodeQuestion(OPEN, 'open', { segment: someId(2), openProof: genesis })).toString(
          'hex'
        )
      )
        .to.equal('0a2d' + '0a20' + '02'.repeat(32) + '1209' + '0a07' + Buffer.from('genesis').toString('hex'))
    })
  })

  describe('reserve/1', () => {
    const request = { stream: someId(1), number: 3, nonce: NONCE, capacity: 64 * MiB, leaseMs: 60_000 }

    it('reserves and releases disk space', async () => {
      const released: unknown[] = []
      await serveCalls(node.gate, RESERVE, {
        vote: async () => new Uint8Array(64),
        reserve: async (got, from) => {
          expect([from, got]).to.deep.equal([peer.peerId, request])
          return { incarnation: 'cd'.repeat(16), roomBytes: 2 ** 40, masterships: 0, clockMs: 0 }
        },
        room: async from => ({
          incarnation: 'ef'.repeat(16),
          roomBytes: from === peer.peerId ? 7 : 0,
          masterships: 2,
          clockMs: 0
        }),
        release: async key => {
          released.push(key)
        }
      }, allowAll)

      expect(await dialCalls(peer.network, RESERVE).reserve(node.where, request, giveUpSignal())).to.deep.equal({
        incarnation: 'cd'.repeat(16),
        roomBytes: 2 ** 40,
        masterships: 0,
        clockMs: 0
      })
      expect(await dialCalls(peer.network, RESERVE).room(node.where, giveUpSignal())).to.deep.equal({
        incarnation: 'ef'.repeat(16),
        roomBytes: 7,
        masterships: 2,
        clockMs: 0
      })
      await dialCalls(peer.network, RESERVE).release(
        node.where,
        { stream: someId(1), number: 3, nonce: NONCE },
        giveUpSignal()
      )
      expect(released).to.deep.equal([{ stream: someId(1), number: 3, nonce: NONCE }])
    })

    it('rejects values out of range before any reservation', async () => {
      await serveCalls(node.gate, RESERVE, {
        vote: async () => new Uint8Array(64),
        reserve: async () => {
          throw new NoSpaceError(1, 0)
        },
        room: async () => {
          throw new Error('never')
        },
        release: async () => undefined
      }, allowAll)

      expect(
        await rejection(
          dialCalls(peer.network, RESERVE).reserve(node.where, { ...request, capacity: 5 }, giveUpSignal())
        )
      ).to.be.instanceOf(InvalidArgumentError)
      expect(
        await rejection(
          dialCalls(peer.network, RESERVE).reserve(node.where, { ...request, leaseMs: 10 ** 9 }, giveUpSignal())
        )
      ).to.be.instanceOf(InvalidArgumentError)
      expect(await rejection(dialCalls(peer.network, RESERVE).reserve(node.where, request, giveUpSignal()))).to.be
        .instanceOf(NoSpaceError)
      expect(() => decodeQuestion(RESERVE, Uint8Array.of(0x0a, 1, 1))).to.throw(ProtocolError)
    })
  })
})
