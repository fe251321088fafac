import { expect } from 'chai'
import { Client } from '../../src/api/surface.js'
import {
  AckTimeoutError,
  RecordNotFoundError,
  ClosedError,
  DeadlineError,
  GroupDiffersError,
  InvalidArgumentError,
  InvalidCertificateError,
  NotMasterError,
  SettingsMismatchError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamUnavailableError,
  TailMismatchError
} from '../../src/base/errors.js'
import {
  encodeProof,
  groupStreamName,
  hashToId,
  pipelineStreamName,
  sha256,
  verifyProof,
  verifyProofFile
} from '../../src/chain/index.js'
import { LISTED_MAX } from '../../src/chain/pb/options.pb.js'
import { verifySignature } from '../chain/examples.js'
import { ManualClock } from '../manual-clock.js'
import { patientClock } from '../patient-clock.js'
import { FakeCluster, FakeConnector } from './fake-node.js'
import { appendNumbers, collect, numbers, rejection, setup, text } from './support.js'
import type { Proof } from '../../src/chain/index.js'
import type { AppendResult, ClientOptions } from '../../src/api/surface.js'
import type { Setup } from './support.js'

describe('a client', () => {
  let all: Setup

  beforeEach(async () => {
    all = await setup()
  })
  afterEach(async () => all.client.close())

  const written = (): string[] => all.log.data.map(text)

  it('does not sign a command with a new time if an earlier attempt may have taken effect', async () => {
    const { connector } = all
    const [status, command] = [connector.status.bind(connector), connector.command.bind(connector)]
    // the clocks are set ahead after the first attempt, whose answer is lost
    connector.status = async (peer, signal) => ({ ...await status(peer, signal), nowMicros: Date.now() * 1000 + 7.2e9 })
    connector.command = async (peer, bytes, signal) => {
      await command(peer, bytes, signal)
      throw connector.commands.length === 1 ? new DeadlineError('no answer') : new InvalidArgumentError('signed before')
    }

    expect(await rejection(all.client.cluster.resume(all.cluster.node(0).peerId))).to.be.instanceOf(
      InvalidArgumentError
    )
    const [first, ...others] = connector.commands.map(({ signed }) => signed!.issuedAt)
    expect(others).to.deep.equal([first])
  })

  it("signs commands with the nodes' time if its own clock is far off, in either direction", async () => {
    let aheadMicros = 5 * 3_600_000_000
    const isRight = (issuedAt: number): boolean => Math.abs(issuedAt - Date.now() * 1000 - aheadMicros) < 60_000_000
    const { connector } = all
    const [status, command] = [connector.status.bind(connector), connector.command.bind(connector)]
    connector.status = async (peer, signal) => ({
      ...await status(peer, signal),
      nowMicros: Date.now() * 1000 + aheadMicros
    })
    connector.command = async (peer, bytes, signal) => {
      const height = await command(peer, bytes, signal)
      if (!isRight(connector.commands.at(-1)!.signed!.issuedAt)) {
        throw new InvalidArgumentError('signed hours before')
      }
      return height
    }
    await all.client.cluster.resume(all.cluster.node(0).peerId)
    await all.client.cluster.resume(all.cluster.node(0).peerId)

    expect(connector.commands.map(({ signed }) => isRight(signed!.issuedAt))).to.deep.equal([false, true, true])

    aheadMicros = 0
    await all.client.cluster.resume(all.cluster.node(0).peerId)
    expect(connector.commands.slice(3).map(({ signed }) => isRight(signed!.issuedAt))).to.deep.equal([false, true])
    connector.command = async () => {
      throw new InvalidArgumentError('for another reason')
    }
    expect(await rejection(all.client.cluster.resume(all.cluster.node(0).peerId))).to.have.property(
      'message',
      'for another reason'
    )
  })

  describe('creates and finds streams', () => {
    it('continues to write when a node claims that the stream is locked, because only its last seal proves that', async () => {
      const { cluster, stream } = all
      for (const node of cluster.nodes) {
        node.lookupAs = answer => ({
          ...answer,
          locked: node !== cluster.node(0),
          master: node === cluster.node(0) ? answer.master : undefined
        })
      }
      await stream.append(Buffer.from('on'))
      expect(written()).to.deep.equal(['on'])
    })

    it('creates a stream once, though the first answer is lost', async () => {
      all.connector.lostCreates = 2
      const stream = await all.client.createStream('other', {
        content: 'bytes',
        replication: 2,
        segmentBytes: 1024 * 1024
      })

      expect(new Set(all.connector.nonces.slice(1)).size).to.equal(1)
      expect(all.connector.nonces).to.have.length(4)
      expect(stream.settings).to.include({
        name: 'other',
        replication: 2,
        segmentBytes: 1024 * 1024,
        durability: 'sync',
        erasable: true
      })
      expect(all.cluster.logs.size).to.equal(2)
    })

    it('creates streams of groups and pipelines without erasable data', async () => {
      expect(
        (await all.client.createStream(pipelineStreamName('orders', 'billing'), { content: 'bytes' })).settings.erasable
      ).to.equal(
        undefined
      )
      expect((await all.client.createStream('permanent', { content: 'bytes', erasable: false })).settings.erasable).to
        .equal(undefined)
    })

    it('names the existing stream when a name is taken', async () => {
      const error = await rejection(all.client.createStream('orders', { content: 'bytes' }))

      expect(error).to.be.instanceOf(StreamExistsError).with.property('stream', all.stream.id)
    })

    it('names each given setting that differs from those of an existing stream', async () => {
      const given = { compact: false, partitions: 4, replication: 3, retention: { ageMs: 5 }, readers: ['*'] }
      const error = await rejection(all.client.createStream('orders', given, { ifExists: 'open' }))

      expect(error).to.be.instanceOf(SettingsMismatchError).with.deep.property('differences', [
        'partitions is 1, not 4',
        'content is bytes, not records',
        'retention is unlimited, not { ageMs: 5 }',
        'readers is [], not [*]'
      ])
    })

    it('opens an existing stream unchanged on request', async () => {
      const accepting = { ifExists: 'open', acceptDifferences: true } as const
      const existing = await all.client.createStream('orders', { content: 'bytes', replication: 2 }, accepting)
      expect(existing).to.equal(all.stream)
      expect(existing.settings.replication).to.equal(3)
      expect((await all.client.createStream('new', { content: 'bytes' }, { ifExists: 'open' })).name).to.equal('new')
      expect(await all.client.createStream('orders', { content: 'records' }, accepting)).to.equal(all.stream)
      expect(await rejection(all.client.createStream('orders', { keyIndex: true }, { ifExists: 'open' })))
        .to.have.deep.property('differences', ['content is bytes, not records', 'keyIndex is false, not true'])
    })

    it('sends no request for invalid settings', async () => {
      expect(await rejection(all.client.createStream('with space', { content: 'bytes' }))).to.be.instanceOf(
        InvalidArgumentError
      )
      expect(await rejection(all.client.createStream('x', { content: 'bytes', replication: 0 }))).to.be.instanceOf(
        InvalidArgumentError
      )
      expect(await rejection(all.client.createStream(all.stream.id, { content: 'bytes' }))).to.be.instanceOf(
        InvalidArgumentError
      )
      expect(all.connector.nonces).to.have.length(1)
    })

    it('opens a stream by its name or id', async () => {
      expect((await all.client.openStream('orders')).id).to.equal(all.stream.id)
      expect((await all.client.openStream(all.stream.id)).name).to.equal('orders')
      expect(await all.client.openStream('orders')).to.equal(all.stream)
    })

    it('opens a stream whose genesis no node returns, but can only read it on the word of a node', async () => {
      for (const node of all.cluster.nodes) {
        node.lookupAs = answer => ({ ...answer, genesisBytes: new Uint8Array(0) })
      }
      await all.stream.append('x')
      const other = new Client(new FakeConnector(all.cluster), { peers: all.cluster.peers, deadlineMs: 100 })
      const stream = await other.openStream('orders')

      expect(stream.settings).to.deep.equal(all.stream.settings)
      expect(await rejection(stream.poll())).to.be.instanceOf(StreamUnavailableError)
      expect((await stream.poll({ trust: 'node' })).map(block => block.text())).to.deep.equal(['x'])
      await other.close()
    })

    it('rejects the genesis of another stream', async () => {
      const other = await all.client.createStream('other', { content: 'bytes' })
      const { genesisBytes } = all.cluster.log(other.id)
      all.cluster.node(0).lookupAs = answer => ({ ...answer, genesisBytes })
      all.cluster.node(1).lookupAs = answer => ({ ...answer, genesisBytes })

      const fresh = new Client(new FakeConnector(all.cluster), { peers: all.cluster.peers })
      expect((await fresh.openStream('orders')).name).to.equal('orders')
      await fresh.close()
    })

    it('distinguishes missing streams from unreachable nodes', async () => {
      expect(await rejection(all.client.openStream('nothing'))).to.be.instanceOf(StreamNotFoundError)
      all.cluster.node(0).isDown = true
      all.cluster.node(1).isStalled = true
      expect(await rejection(all.client.openStream('nothing'))).to.be.instanceOf(StreamNotFoundError)
      all.cluster.node(2).isDown = true
      const error = await rejection(all.client.openStream('orders'))
      expect(error).to.be.instanceOf(StreamUnavailableError)
      expect((error as StreamUnavailableError).tried).to.have.members(all.cluster.nodes.map(node => node.peerId))
    })

    it('sends no request for an invalid stream name: a long one would cost the client its connection', async () => {
      const lookups = (): number => all.cluster.nodes.reduce((sum, node) => sum + node.lookups, 0)
      const before = lookups()
      for (const name of ['x'.repeat(256), 'two words', '']) {
        expect(await rejection(all.client.openStream(name))).to.be.instanceOf(InvalidArgumentError)
      }
      expect(lookups()).to.equal(before)
    })

    it('waits until the deadline for a stream that exists but that nodes can not find yet', async () => {
      let asked = 0
      const client = new Client(new FakeConnector(all.cluster), {
        clock: patientClock,
        peers: all.cluster.peers,
        deadlineMs: 200,
        backoff: { firstMs: 1, maxMs: 2 }
      })
      for (const node of all.cluster.nodes) {
        node.lookupAs = answer => {
          if (++asked < 10) {
            throw new StreamUnavailableError('orders')
          }
          return answer
        }
      }
      expect((await client.openStream('orders')).id).to.equal(all.stream.id)
      expect(asked).to.equal(10)

      for (const node of all.cluster.nodes) {
        node.lookupAs = () => {
          throw new StreamUnavailableError('orders')
        }
      }
      expect(await rejection(client.openStream('orders'))).to.be.instanceOf(StreamUnavailableError)
      await client.close()
    })

    it('asks a node again that did not answer in time, until the deadline', async () => {
      const client = new Client(new FakeConnector(all.cluster), {
        clock: patientClock,
        peers: all.cluster.peers,
        requestTimeoutMs: 10,
        deadlineMs: 5000,
        backoff: { firstMs: 1, maxMs: 2 }
      })
      all.cluster.node(0).isDown = true
      all.cluster.node(1).isDown = true
      all.cluster.node(2).isStalled = true
      const opened = client.openStream(all.stream.id)
      await new Promise(resolve => setTimeout(resolve, 50))
      all.cluster.node(2).isStalled = false

      expect((await opened).id).to.equal(all.stream.id)
      await client.close()
    })

    it("lists streams, and reports each node's status", async () => {
      all.cluster.node(1).isDown = true

      expect((await all.client.listStreams()).map(({ name }) => name)).to.deep.equal(['orders'])
      const reports = await all.client.status()
      expect(reports).to.have.length(3)
      expect(reports.filter(report => report.status == null).map(report => report.peerId)).to.deep.equal([
        all.cluster.node(1).peerId
      ])
    })

    it('lists all streams over several pages', async () => {
      all.cluster.alsoListed = Array.from({ length: 2 * LISTED_MAX }, (_, index) => ({
        stream: hashToId(sha256(Buffer.from(`${index}`))),
        name: `stream ${index}`,
        replication: 3,
        segmentBytes: 65_536
      }))

      expect(new Set((await all.client.listStreams()).map(({ name }) => name)).size).to.equal(1 + 2 * LISTED_MAX)
    })

    it('learns of the other nodes from the one it knows', async () => {
      const connector = new FakeConnector(all.cluster)
      const client = new Client(connector, { peers: [all.cluster.node(1).addresses[0] as string] })
      expect(client.peers).to.have.length(1)
      await client.openStream('orders')
      expect(client.peers.map(({ peerId }) => peerId)).to.have.members(all.cluster.nodes.map(node => node.peerId))
      await client.close()
      expect(connector.isClosed).to.equal(true)
    })

    it('keeps the given addresses in addition to the reported ones: all nodes may move while it is idle, or be behind a firewall', async () => {
      const node = all.cluster.node(1)
      const [name, address] = [
        `/dns4/pod-1.example/tcp/4001/p2p/${node.peerId}`,
        `/ip4/10.0.0.9/tcp/4001/p2p/${node.peerId}`
      ]
      const client = new Client(new FakeConnector(all.cluster), { peers: [name, address] })
      await client.listStreams()
      await client.openStream('orders')
      expect(client.peers.find(({ peerId }) => peerId === node.peerId)!.addresses).to.deep.equal([
        ...node.addresses,
        name,
        address
      ])
    })

    it('rejects addresses without a peer id, and an empty list', () => {
      expect(() => new Client(new FakeConnector(new FakeCluster()), {} as ClientOptions)).to.throw(
        InvalidArgumentError,
        'peers is undefined'
      )
      expect(() => new Client(new FakeConnector(new FakeCluster()), { peers: ['/ip4/127.0.0.1/tcp/1'] })).to.throw(
        InvalidArgumentError,
        'ends in /p2p/'
      )
    })
  })

  describe('proves what it appended', () => {
    const textsOf = async (proof: Proof): Promise<string[]> =>
      (await verifyProof(proof, verifySignature)).records.map(({ data }) => text(data))

    it('to a verifier without a cluster, with the seals of all earlier segments', async () => {
      await appendNumbers(all.stream, 0, 3)
      all.log.seal(all.cluster.shards)
      await appendNumbers(all.stream, 3, 5)
      all.log.seal(all.cluster.shards.slice(1))
      all.cluster.elect(all.cluster.node(1))
      const appended = await all.stream.append(Buffer.from('proven'), { proof: true })
      const proof = await all.stream.prove(appended)

      all.cluster.nodes.forEach(node => {
        node.kill()
      })
      const proven = await verifyProofFile(encodeProof(proof), verifySignature)
      expect(proven).to.include({ stream: all.stream.id, name: 'orders', number: 2 })
      expect(
        proven.records.map(({ token, height, timestamp, data }) => ({ token, height, timestamp, data: text(data) }))
      )
        .to.deep.equal([{
          token: appended.token,
          height: appended.height,
          timestamp: appended.timestamp,
          data: 'proven'
        }])
    })

    it("even if a node has just started and doesn't know yet that the previous seal is committed", async () => {
      await appendNumbers(all.stream, 0, 3)
      all.log.seal(all.cluster.shards)
      const appended = await all.stream.append(Buffer.from('proven'), { proof: true })
      all.cluster.node(2).behindFrom = 1

      expect(await textsOf(await all.stream.prove(appended))).to.deep.equal(['proven'])
      expect(await textsOf(await all.stream.prove({ height: 1 }))).to.deep.equal(['block 1'])
    })

    it("without the previous seal, which leads to the first block of a segment that the first node doesn't hold", async () => {
      await appendNumbers(all.stream, 0, 3)
      all.log.seal(all.cluster.shards)
      const appended = await all.stream.append(Buffer.from('first of its segment'), { proof: true })
      all.cluster.node(0).lacks.add(all.log.tail.id)

      expect(await textsOf(await all.stream.prove(appended))).to.deep.equal(['first of its segment'])
    })

    it('of any block, by its token or height, and without the data of any other', async () => {
      const appended: AppendResult[] = []
      for (const number of numbers(0, 40)) {
        appended.push(await all.stream.append(Buffer.from(`${number}: ${'x'.repeat(100)}`)))
      }
      for (const sealed of [false, true]) {
        if (sealed) {
          all.log.seal(all.cluster.shards)
        }
        for (const index of [0, 15, 16, 38, 39]) {
          const { token, height } = appended[index]!
          const proof = await all.stream.prove(index % 2 === 0 ? token : { height })
          expect(await textsOf(proof)).to.deep.equal([`block ${index}: ${'x'.repeat(100)}`])
          expect((await verifyProof(proof, verifySignature)).records[0]!.token).to.equal(token)

          const file = encodeProof(proof)
          expect(file.length).to.be.below(5_000)
          expect(Buffer.from(proof.blocksBytes).toString('latin1').match(/block \d+/g)).to.deep.equal([
            `block ${index}`
          ])
        }
      }
      expect(await rejection(all.stream.prove({ height: 50 }))).to.be.instanceOf(RecordNotFoundError)
      expect(await rejection(all.stream.prove(`${all.stream.id}.${all.stream.id}`))).to.be.instanceOf(
        RecordNotFoundError
      )
    })

    it('of the blocks of one producer in a range, segment by segment', async () => {
      await appendNumbers(all.stream, 0, 2)
      const producer = Uint8Array.from(all.log.tail.frames[0]!.producer)
      all.log.put([Buffer.from('secret')])
      await appendNumbers(all.stream, 2, 3)
      all.log.seal(all.cluster.shards)
      await appendNumbers(all.stream, 3, 4)

      const first = await all.stream.prove({ height: 0, count: 6, producer })
      expect([first.from, first.to, await textsOf(first)]).to.deep.equal([0, 5, ['block 0', 'block 1', 'block 2']])
      expect(Buffer.from(first.blocksBytes).includes('secret')).to.equal(false)
      expect(await textsOf(await all.stream.prove({ height: first.to, count: 1, producer }))).to.deep.equal(['block 3'])
    })

    it('together with other appends, and only on request', async () => {
      const [plain, proven, also] = await Promise.all([
        all.stream.append(Buffer.from('plain'), { ack: 'all' }),
        all.stream.append(Buffer.from('proven'), { proof: true }),
        all.stream.append(Buffer.from('too'), { proof: true })
      ])
      expect(plain).to.not.have.property('receipt')
      expect(proven.receipt).to.equal(also.receipt)
      expect(all.cluster.node(0).requests.map(({ proof }) => proof)).to.deep.equal([false, true])
      expect(await all.stream.append(Buffer.from('next'), { proof: true, expectTail: also.token })).to.have.property(
        'receipt'
      )
    })

    it('but not with an acknowledgement of less than a majority', async () => {
      for (const ack of ['none', 'master'] as const) {
        expect(await rejection(all.stream.append(Buffer.from('x'), { proof: true, ack }))).to.be.instanceOf(
          InvalidArgumentError
        )
      }
    })

    it('but not with invalid signatures or seals', async () => {
      all.log.seal(all.cluster.shards)
      const appended = await all.stream.append(Buffer.from('x'), { proof: true })
      const [first] = appended.receipt!.signatures
      expect(
        await rejection(
          all.stream.prove({
            height: appended.receipt!.end,
            count: 0,
            receipt: { ...appended.receipt!, signatures: [first!] }
          })
        )
      ).to.be.instanceOf(InvalidCertificateError)
      for (const node of all.cluster.nodes) {
        node.certifiesWith = [first!]
      }
      expect(await rejection(all.stream.prove(appended))).to.be.instanceOf(InvalidCertificateError)

      all.cluster.node(2).certifiesWith = undefined
      const sealed = all.log.segments[0]!
      sealed.certificate = { ...sealed.certificate!, signatures: sealed.certificate!.signatures.slice(1) }
      const reasons = new Set<string>()
      await using other = new Client(new FakeConnector(all.cluster), {
        peers: all.cluster.peers,
        deadlineMs: 100,
        onInvalidData: (_, { message }) => reasons.add(message)
      })
      expect(await rejection((await other.openStream('orders')).prove(appended))).to.be.instanceOf(
        StreamUnavailableError
      )
      expect([...reasons]).to.deep.equal(['Invalid certificate: 1 of 3 copies are no majority'])
    })

    it('and the hash that a receipt covers, without any block', async () => {
      const { receipt } = await all.stream.append(Buffer.from('x'), { proof: true })
      const proven = await verifyProof(
        await all.stream.prove({ height: receipt!.end, count: 0, receipt }),
        verifySignature
      )

      expect(proven).to.include({ end: 1 }).and.to.have.property('records').that.deep.equals([])
    })

    it('with a writer, which gets a receipt for every frame', async () => {
      const receipts: Array<number | undefined> = []
      const writer = all.stream.writer({ proof: true, onAck: ({ receipt }) => receipts.push(receipt?.end) })
      for (const data of numbers(0, 2)) {
        writer.write(data)
        await writer.flush()
      }

      expect(receipts).to.deep.equal([1, 2])
      expect(() => all.stream.writer({ proof: true, ack: 'master' })).to.throw(InvalidArgumentError, 'writer: proof')
    })
  })

  describe('finds the master', () => {
    it('by the chain, when nodes only know an old segment', async () => {
      const { log, cluster, stream } = all
      await appendNumbers(stream, 0, 3)
      const first = log.info(log.tail)
      log.seal(cluster.shards)
      log.seal(cluster.shards.slice(1))
      cluster.elect(cluster.node(2))
      for (const node of cluster.nodes) {
        node.lookupAs = answer =>
          answer.segments[0]?.segment === log.tail.id
            ? answer
            : { ...answer, tail: { ...first, sealed: false }, master: undefined, epoch: 1 }
      }
      const fresh = new Client(new FakeConnector(cluster), {
        clock: patientClock,
        peers: cluster.peers,
        requestTimeoutMs: 200,
        deadlineMs: 1000,
        backoff: { firstMs: 1, maxMs: 5 }
      })
      // lookups by the open segment's id are true, all others are stale
      for (const node of cluster.nodes) {
        const stale = node.lookupAs
        const honest = node.lookup.bind(node)
        node.lookup = request => {
          node.lookupAs = 'segment' in request.key && request.key.segment === log.tail.id
            ? undefined
            : answer => ({ ...stale?.(answer) ?? answer, tail: { ...first, sealed: false }, master: undefined })
          return honest(request)
        }
      }

      const found = await fresh.openStream('orders')
      await found.append(Buffer.from('block 3'))
      expect(written()).to.deep.equal(numbers(0, 4))
      expect(cluster.node(2).requests).to.have.length(1)
      await fresh.close()
    })

    it('from the node with current information, when others are behind', async () => {
      const { cluster, stream } = all
      await appendNumbers(stream, 0, 1)
      const [old] = cluster.nodes
      cluster.elect(cluster.node(1))
      for (const node of [cluster.node(0), cluster.node(2)]) {
        node.lookupAs = answer => ({ ...answer, master: old, epoch: 1 })
      }
      cluster.node(0).kill()
      await appendNumbers(stream, 1, 2)

      expect(written()).to.deep.equal(numbers(0, 2))
    })

    it('even if two nodes redirect to each other for a while', async () => {
      const { cluster, stream } = all
      cluster.master = undefined
      for (let times = 0; times < 6; times++) {
        cluster.node(0).appendErrors.push(
          new NotMasterError(stream.id, cluster.node(1).peerId, cluster.node(1).addresses)
        )
        cluster.node(1).appendErrors.push(
          new NotMasterError(stream.id, cluster.node(0).peerId, cluster.node(0).addresses)
        )
      }
      for (const node of cluster.nodes) {
        node.lookupAs = answer => ({ ...answer, master: answer.master ?? cluster.node(0) })
      }
      const appended = stream.append(Buffer.from('block 0'))
      setTimeout(() => {
        cluster.elect(cluster.node(1))
      }, 20)
      await appended

      expect(written()).to.deep.equal(numbers(0, 1))
    })

    it('with pauses when two nodes redirect to each other', async () => {
      const clock = new ManualClock()
      const { cluster: { nodes: [first, second] }, client, connector, stream } = await setup({ clock, trust: 'node' })
      let asked = 0
      let isOver = false
      connector.lockStream = async ({ peerId }) => {
        asked++
        await new Promise(resolve => {
          setImmediate(resolve)
        })
        const { peerId: other, addresses } = peerId === first!.peerId ? second! : first!
        if (!isOver) {
          throw new NotMasterError(stream.id, other, addresses)
        }
      }
      const locking = stream.lock()
      for (let turn = 0; turn < 100; turn++) {
        await clock.advance(0)
      }
      isOver = true
      await clock.until(locking)

      expect(asked).to.be.below(10)
      await client.close()
    })
  })

  describe('appends single blocks', () => {
    it('and returns their token, height and time, in the order of the calls', async () => {
      const results = await Promise.all(numbers(0, 50).map(async block => all.stream.append(Buffer.from(block))))

      expect(written()).to.deep.equal(numbers(0, 50))
      expect(results.map(({ height }) => height)).to.deep.equal(Array.from({ length: 50 }, (_, index) => index))
      expect(all.log.writes).to.equal(1)
      expect(text((await all.stream.fetch(results[33]?.token ?? '')).data)).to.equal('block 33')
      expect(results[0]).to.include({ provisional: false })
    })

    it('exactly once when the acknowledgement is lost', async () => {
      await appendNumbers(all.stream, 0, 1)
      all.cluster.node(0).lostAcks = 1
      await appendNumbers(all.stream, 1, 3)

      expect(written()).to.deep.equal(numbers(0, 3))
    })

    it('in separate frames for different options', async () => {
      const [first, second] = await Promise.all([
        all.stream.append(Buffer.from('a'), { ack: 'master' }),
        all.stream.append(Buffer.from('b'), { ack: 'quorum' })
      ])

      expect(first.provisional).to.equal(true)
      expect(second.provisional).to.equal(false)
      expect(all.cluster.node(0).requests.map(({ ack }) => ack)).to.deep.equal(['master', 'quorum'])
    })

    it('only after the expected tail, and continues after a conflict', async () => {
      const first = await all.stream.append(Buffer.from('block 0'), { expectTail: 'empty' })
      expect(await rejection(all.stream.append('anything', { expectTail: undefined }))).to.be.instanceOf(
        InvalidArgumentError
      ).with.property('message').that.contains("'empty'")
      const conflict = all.stream.append(Buffer.from('lost'), { expectTail: 'empty' })
      const after = all.stream.append(Buffer.from('block 1'))

      expect(await rejection(conflict)).to.be.instanceOf(TailMismatchError)
      const { token } = await after
      await all.stream.append(Buffer.from('block 2'), { expectTail: token })
      expect(await rejection(all.stream.append(Buffer.from('lost'), { expectTail: first.token }))).to.be.instanceOf(
        TailMismatchError
      )
      await all.stream.append(Buffer.from('block 3'))
      expect(written()).to.deep.equal(numbers(0, 4))
    })

    it('not at all if the call is aborted before its turn', async () => {
      const node = all.cluster.node(0)
      const append = node.append.bind(node)
      const answered = Promise.withResolvers<void>()
      node.append = async request => {
        await answered.promise
        return await append(request)
      }
      const first = all.stream.append(Buffer.from('block 0'), { expectTail: 'empty' })
      const stop = new AbortController()
      const givenUp = rejection(all.stream.append(Buffer.from('lost'), { signal: stop.signal }))
      const next = all.stream.append(Buffer.from('block 1'))
      stop.abort(new Error('enough'))
      expect(await givenUp).to.have.property('message', 'enough')
      answered.resolve()
      await Promise.all([first, next])

      expect(written()).to.deep.equal(numbers(0, 2))
    })

    it('exactly once after the expected tail when the acknowledgement is lost', async () => {
      all.cluster.node(0).lostAcks = 1
      await all.stream.append(Buffer.from('block 0'), { expectTail: 'empty' })

      expect(written()).to.deep.equal(numbers(0, 1))
    })

    it('after the master has forgotten the producer', async () => {
      await appendNumbers(all.stream, 0, 1)
      all.log.forgetProducers()
      await Promise.all([appendNumbers(all.stream, 1, 2), all.stream.append(Buffer.from('block 2'))])
      all.log.forgetProducers()
      await all.stream.append('block 3', { expectTail: (await all.stream.tail()).token! })

      expect(written()).to.deep.equal(numbers(0, 4))
    })

    it('with a new writer after one has failed', async () => {
      const cause = new StreamLockedError(all.stream.id)
      all.cluster.node(0).appendErrors.push(new DeadlineError('x'), cause)

      const failure = await rejection(all.stream.append(Buffer.from('lost')))
      expect(failure).to.be.instanceOf(DeadlineError).that.includes({ cause })
      await appendNumbers(all.stream, 0, 1)
      expect(written()).to.deep.equal(numbers(0, 1))
    })

    it('and reports when not all shards acknowledged in time, and continues', async () => {
      all.cluster.node(0).appendErrors.push(new AckTimeoutError([]))

      expect(await rejection(all.stream.append(Buffer.from('x'), { ack: 'all', ackTimeoutMs: 1 }))).to.be.instanceOf(
        AckTimeoutError
      )
    })

    it('and stops waiting when the signal aborts', async () => {
      all.cluster.master = undefined
      const abort = new AbortController()
      const reason = new Error('enough')
      const appending = all.stream.append(Buffer.from('x'), { signal: abort.signal })
      abort.abort(reason)

      expect(await rejection(appending)).to.equal(reason)
      expect(await rejection(all.stream.append(Buffer.from('x'), { signal: abort.signal }))).to.equal(reason)
      all.cluster.elect(all.cluster.node(0))
    })
  })

  it('locks a stream permanently, at its master, once', async () => {
    all.cluster.elect(all.cluster.node(2))
    await all.stream.lock()
    await all.stream.lock()

    expect(all.log.locked).to.equal(true)
    expect(await rejection(all.stream.append(Buffer.from('late')))).to.be.instanceOf(StreamLockedError)
    expect((await all.stream.info()).locked).to.equal(true)
  })

  it('reports the newest segment although the nodes that answer only know it from an announcement', async () => {
    const all = await setup()
    const { segments } = await all.stream.info()
    for (const node of all.cluster.nodes) {
      node.lookupAs = answer => ({ ...answer, segments: [] })
    }

    expect((await all.stream.info({ last: 1 })).segments.map(({ segment }) => segment))
      .to.deep.equal([segments.at(-1)!.segment])
    await all.client.close()
  })

  it('returns settings, segments and master', async () => {
    await appendNumbers(all.stream, 0, 5)
    all.log.seal(all.cluster.shards)
    const info = await all.stream.info()

    expect(info).to.include({ name: 'orders', stream: all.stream.id, locked: false })
    expect(info.master?.peerId).to.equal(all.cluster.node(0).peerId)
    expect(info.segments.map(({ number, baseHeight, sealed }) => [number, baseHeight, sealed])).to.deep.equal([
      [0, 0, true],
      [1, 6, false]
    ])
  })

  it('lists all segments even if the first node has no shard of the newest one', async () => {
    await appendNumbers(all.stream, 0, 5)
    const { segments: [first] } = await all.stream.info()
    all.log.seal(all.cluster.shards)
    for (const node of all.cluster.nodes.slice(1)) {
      node.lookupAs = answer => ({
        ...answer,
        master: undefined,
        tail: first!,
        segments: answer.segments.some(({ number }) => number === 0) ? [first!] : []
      })
    }
    for (const peers of [all.cluster.peers, all.cluster.peers.toReversed()]) {
      const client = new Client(new FakeConnector(all.cluster), { peers })
      const info = await (await client.openStream(all.stream.id)).info()
      expect(info.segments.map(({ number }) => number)).to.deep.equal([0, 1])
      expect(info.master?.peerId).to.equal(all.cluster.node(0).peerId)
      await client.close()
    }
  })

  it('continues to append to a stream after another user of the same handle has closed it', async () => {
    const other = await all.client.openStream('orders')
    const appends = [other.append('block 0'), other.append('block 1', { expectTail: 'empty' }).catch(() => {})]
    const closing = other.close()
    appends.push(all.stream.append('block 2'))
    await new Promise(resolve => setImmediate(resolve))
    appends.push(all.stream.append('block 3'))
    await Promise.all([...appends, closing])

    expect(written()).to.deep.equal(['block 0', 'block 2', 'block 3'])
  })

  it('does not change the groups of a new stream with the name of a removed one', async () => {
    const { cluster, connector, log: { settings, stream: removed } } = all
    cluster.logs.delete(removed)
    const stream = await all.client.createStream('orders', { content: 'bytes' })
    cluster.create({
      settings: { ...settings, erasable: undefined, name: groupStreamName('orders', 'billing') },
      nonce: 'ab'.repeat(16)
    }, connector.peerId)
    const moved: number[] = []
    Object.assign(connector, {
      controlGroup: async (_peer: unknown, { moveTo }: { moveTo: number }) => {
        moved.push(moveTo)
      }
    })

    expect(await rejection(all.stream.group('billing').reset(0))).to.be.instanceOf(GroupDiffersError)
    expect(await rejection(all.stream.group('billing').delete())).to.be.instanceOf(GroupDiffersError)
    await stream.group('billing').reset(7)
    expect(moved).to.deep.equal([7])
    expect(connector.commands).to.deep.equal([])
  })

  it('does not change the pipelines of a new stream with the name of a removed one', async () => {
    const { cluster, connector, log: { settings, stream: removed } } = all
    cluster.logs.delete(removed)
    const stream = await all.client.createStream('orders', { content: 'bytes' })
    cluster.create({
      settings: { ...settings, erasable: undefined, name: pipelineStreamName('orders', 'import') },
      nonce: 'ab'.repeat(16)
    }, connector.peerId)
    const commanded = (): number => connector.commands.length

    expect(await rejection(all.stream.pipeline('import').delete())).to.be.instanceOf(StreamNotFoundError)
    expect(commanded()).to.equal(0)
    await stream.pipeline('import').delete()
    expect(commanded()).to.equal(1)
  })

  it('forgets the handle of a stream that it has removed', async () => {
    await all.stream.remove()
    const reopened = await all.client.openStream('orders') // the fake nodes keep it
    await all.client.removeStream('orders')

    expect(new Set([all.stream, reopened, await all.client.openStream('orders')]).size).to.equal(3)
  })

  it('holds only a few idle handles, but flushes every busy one when it is closed', async () => {
    const writer = all.stream.writer({ lingerMs: 60_000 })
    writer.write('block 0')
    const others = []
    for (let number = 0; number < 12; number++) {
      others.push(await all.client.createStream(`other-${number}`, { content: 'bytes' }))
      await others[number]!.append('first')
    }
    expect(all.client.context.calls.handles.size).to.equal(5)

    const last = others[0]!.append('second')
    await all.client.close()
    expect(written()).to.deep.equal(['block 0'])
    expect((await last).height).to.equal(1)
  })

  it('flushes when it is closed, and rejects calls afterwards', async () => {
    const writer = all.stream.writer({ lingerMs: 1000 })
    writer.write(Buffer.from('block 0'))
    await all.client.close()

    expect(written()).to.deep.equal(numbers(0, 1))
    expect(all.connector.isClosed).to.equal(true)
    expect(await rejection(all.client.openStream('orders'))).to.be.instanceOf(ClosedError)
    expect(await rejection(all.stream.append(Buffer.from('late')))).to.be.instanceOf(ClosedError)
    expect(await rejection(collect(all.stream.stream()))).to.be.instanceOf(ClosedError)
  })
})
