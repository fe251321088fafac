import { randomBytes } from 'node:crypto'
import { expect } from 'chai'
import { hashToId } from '../../src/chain/index.js'
import {
  RecordNotFoundError,
  DirectoryLockedError,
  InvalidArgumentError,
  StreamNotFoundError,
  TooLargeError,
  WrongDirectoryError
} from '../../src/base/errors.js'
import { CLUSTER_FILE, initCluster, nodeFolder, readClusterFile } from '../../src/node/start/cluster-file.js'
import { createNode } from '../../src/api/node/create-node.js'
import { APPEND_PROTOCOL, encodeAppendRequest } from '../../src/protocols/append/codec.js'
import { dialAppend } from '../../src/protocols/append/dialer.js'
import { READ } from '../../src/protocols/read/calls.js'
import { giveUpSignal, patienceMs } from '../patience.js'
import { appendOf, startPeer } from '../cluster/clients.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { expectLines, LineWriter } from '../cluster/lines.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { Host } from '../../src/transport/host.js'
import type { Channel } from '../../src/protocols/wire/channel.js'
import type { Network } from '../../src/protocols/wire/network.js'

const MESSAGE_BYTES_MAX = 64 * 1024
const NODES_ONLY = ['/catenary/replicate/1', '/catenary/open/1', '/catenary/reserve/1', '/catenary/copy/1']

describe('bad input', () => {
  let cluster: LocalCluster
  let client: Client
  let stream: Stream
  let writer: LineWriter
  let stranger: { host: Host, network: Network }
  let hanging: Channel

  before(async () => {
    cluster = await LocalCluster.start(3)
    client = await cluster.connect()
    stream = await client.createStream('undisturbed', { content: 'bytes', segmentBytes: 256 * 1024 })
    writer = new LineWriter(stream)
    stranger = await startPeer()
    hanging = await openTo(0, READ.protocol)
  })

  after(async () => {
    try {
      await expectLines(stream, await writer.stop())
    } finally {
      await stranger.host.stop()
      await cluster.stop()
    }
  })

  // whatever was sent: every node answers, and the writer goes on
  afterEach(async () => {
    const acked = writer.acked
    await eventually('the writer goes on', () => writer.acked > acked)
    expect(writer.failure).to.equal(undefined)
    await eventually('every node answers', async () => (await client.status()).every(({ error }) => error == null))
  })

  async function openTo (index: number, protocol: string): Promise<Channel> {
    return await stranger.network.open(cluster.file.nodes[index]!, protocol, MESSAGE_BYTES_MAX, giveUpSignal())
  }

  /** Sends one message of raw bytes and expects the stream to be cut. */
  async function expectCut (protocol: string, ...pieces: Uint8Array[]): Promise<void> {
    const channel = await openTo(0, protocol)
    channel.send(...pieces)
    expect(await channel.closed).to.be.instanceOf(Error)
  }

  it("that is not a message ends the sender's network stream", async () => {
    await expectCut(APPEND_PROTOCOL, randomBytes(100))
    await expectCut(READ.protocol, Buffer.alloc(100, 0xff))
  })

  it("that is not a frame ends the sender's network stream", async () => {
    const [head, field, frame] = encodeAppendRequest(1, appendOf(stream.id, Buffer.from('garbled')))
    await expectCut(APPEND_PROTOCOL, head, field, Buffer.alloc(frame.length, 0xaa))
  })

  it('above the limit of a message is cut off before it has arrived', async () => {
    const channel = await openTo(0, READ.protocol)
    channel.stream.send(Uint8Array.of(0xff, 0xff, 0xff, 0x7f))
    expect(await channel.closed).to.be.instanceOf(Error)
  })

  it('that contains a position in the chain is rejected', async () => {
    const master = (await stream.info()).master!
    const session = await dialAppend(stranger.network, master, giveUpSignal())
    const request = appendOf(stream.id, Buffer.from('placed'))
    request.frame.bytes.fill(0xcc, 96, 128)

    expect((await failureOf(session.append(request))).name).to.be.oneOf([
      'InvalidFrameError',
      'InvalidArgumentError',
      'ClosedError'
    ])
    await session.close()
  })

  it("in a client's valid format gets a descriptive error", async () => {
    const unknown = hashToId(randomBytes(32))
    expect(await failureOf(client.fetch(`${stream.id}.${unknown}`))).to.be.instanceOf(RecordNotFoundError)
    for (const fetching of [client.fetch(`${unknown}.${unknown}`), stream.fetch(`${unknown}.${unknown}`)]) {
      expect(await failureOf(fetching)).to.be.instanceOf(RecordNotFoundError).with.property(
        'message',
        `No record at ${unknown}.${unknown}`
      )
    }
    expect(await failureOf(client.openStream('nowhere'))).to.be.instanceOf(StreamNotFoundError)
    expect(await failureOf(client.openStream(unknown))).to.be.instanceOf(StreamNotFoundError)
    expect(await failureOf(stream.append(Buffer.alloc(256 * 1024)))).to.be.instanceOf(TooLargeError)
    for (const segmentBytes of [64 * 1024 - 1, 1024 * 1024 * 1024 + 1]) {
      expect(await failureOf(client.createStream('odd', { content: 'bytes', segmentBytes }))).to.be.instanceOf(
        InvalidArgumentError
      )
    }
  })

  it('from an unknown peer to a protocol between nodes is rejected, and its network stream closed', async () => {
    await Promise.all(NODES_ONLY.map(async protocol => {
      const channel = await openTo(0, protocol)
      const answer = await channel.read({ timeoutMs: patienceMs(10_000) })
      expect(Buffer.from(answer!).toString('latin1')).to.include(stranger.host.peerId)
      expect(Buffer.from(answer!).toString('latin1')).to.include(protocol)
      await channel.closed
    }))
  })

  it('in place of a data directory is noticed before the node starts to serve', async () => {
    const other = `${cluster.dir}/other`
    await initCluster(other, { nodes: 1 })
    const theirs = await readClusterFile(`${other}/${CLUSTER_FILE}`)

    expect(await failureOf(createNode({ cluster: cluster.file, data: nodeFolder(other, 0) }))).to.be.instanceOf(
      WrongDirectoryError
    )
    expect(await failureOf(createNode({ cluster: theirs, data: cluster.data(0) }))).to.be.instanceOf(
      WrongDirectoryError
    )
    const locked = await failureOf(createNode({ cluster: cluster.file, data: cluster.data(0) }))
    expect(locked).to.be.instanceOf(DirectoryLockedError)
    expect(locked.message).to.match(new RegExp(`is in use by process ${process.pid}, which serves at /ip4/.*/p2p/12D3`))
  })

  it('that never arrives ends its network stream', async () => {
    expect(await hanging.closed).to.be.instanceOf(Error)
  })
})
