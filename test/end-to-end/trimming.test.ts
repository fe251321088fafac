import { basename } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError, StreamLockedError, TailMismatchError, TrimmedError } from '../../src/base/errors.js'
import { verifyProof, verifySignature } from '../../src/api/index.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream, StreamRecord } from '../../src/api/surface.js'

const KiB = 1024
const TRIM_DELAY_MS = 300

describe('trimming', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream
  const blocks: Array<Pick<StreamRecord, 'token' | 'height'>> = []

  before(async () => {
    cluster = await VirtualCluster.start(3, { trimDelayMs: TRIM_DELAY_MS })
    client = await cluster.connect()
    stream = await client.createStream('orders', { content: 'bytes', segmentBytes: 64 * KiB })
    await fill(40)
  })

  after(async () => {
    await cluster.stop()
  })

  /** Blocks of 5 KB: a dozen fill a segment. */
  async function fill (count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      blocks.push(await stream.append(`${blocks.length} `.padEnd(5000, '.')))
    }
  }

  const collect = async (options: Parameters<Stream['stream']>[0]): Promise<StreamRecord[]> => {
    const found: StreamRecord[] = []
    for await (const block of stream.stream(options)) {
      found.push(block)
    }
    return found
  }
  const files = (index: number): string[] => cluster.pathsOf(index, stream.id, '.data').map(path => basename(path))

  it('deletes whole segments before a position, and returns the new start to readers of deleted blocks', async () => {
    const proof = await stream.prove({ height: blocks[0]!.height })
    const before = blocks[30]!
    expect(await failureOf(stream.trim({ before: new Date(cluster.now() + 2 * 24 * 60 * 60_000) }))).to.be.instanceOf(
      InvalidArgumentError
    )
    const from = await stream.trim({ before: before.token })
    const left = blocks.filter(({ height }) => height >= Number(from))
    expect(from).to.be.greaterThan(0).and.at.most(before.height)
    // though nodes may learn of it later
    expect((await collect({ from: 'start' })).map(({ token }) => token)).to.deep.equal(left.map(({ token }) => token))

    for (const place of [0, blocks[0]!.token, new Date(0)]) {
      const err = await eventually(
        'every node has followed the seal',
        async () => await failureOf(collect({ from: place })).catch(() => undefined)
      )
      expect(err).to.be.instanceOf(TrimmedError).and.include({ stream: stream.id, height: from, token: left[0]!.token })
    }
    expect((await collect({ from: left[0]!.token })).length).to.equal(left.length)
    await verifyProof(proof, verifySignature)
  })

  it('deletes the files on every node, and keeps the seals, so that the stream can still be verified from the genesis', async () => {
    const segments = await eventually('the trim is known', async () => {
      const { segments } = await stream.info()
      return segments[0]!.number > 1 && segments
    })
    const first = segments[0]!.number
    for (const index of [0, 1, 2]) {
      await eventually(
        `node ${index} has removed what was trimmed`,
        () => Number.parseInt(files(index)[0]!) === first
      )
    }

    const result = await stream.verify()
    expect(result).to.deep.include({
      genesis: true,
      from: segments[0]!.baseHeight,
      trimmed: { segments: first, to: segments[0]!.baseHeight }
    })
    expect(result.certificates).to.equal(segments.at(-1)!.number)
  })

  it('keeps proofs of the remaining blocks valid, and reports the others as deleted', async () => {
    const { segments } = await stream.info()
    const kept = blocks.find(({ height }) => height >= segments[0]!.baseHeight)!
    const proof = await stream.prove({ height: kept.height })
    await verifyProof(proof, verifySignature)

    expect(proof.seals).to.have.length(Math.min(2, segments[0]!.number))
    expect(await failureOf(stream.prove({ height: 0 }))).to.be.instanceOf(TrimmedError)
    expect(await failureOf(stream.fetch(blocks[0]!.token))).to.be.instanceOf(TrimmedError)
    // a client that only has the token must find its stream first
    const other = await cluster.connect()
    for (const { token } of [blocks[0]!, blocks.findLast(({ height }) => height < segments[0]!.baseHeight)!]) {
      expect(await failureOf(other.fetch(token))).to.be.instanceOf(TrimmedError)
    }
  })

  it('is not undone by a restart of nodes', async () => {
    const before = files(0)
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await stream.append('after the start')

    expect(files(0)[0]).to.equal(before[0])
    const { segments: [first] } = await stream.info()
    expect((await collect({ from: 'start', fresh: true }))[0]!.token).to.equal(
      blocks.find(({ height }) => height >= first!.baseHeight)!.token
    )
  })

  it('follows a retention by bytes at every seal', async () => {
    await stream.alter({ retention: { bytes: 100 * KiB } })
    await fill(60)
    const { segments } = await eventually('only the newest segments are kept', async () => {
      const info = await stream.info()
      return info.segments.length <= 4 && info
    })

    expect(segments.length).to.be.at.least(2)
    expect((await stream.verify()).trimmed).to.deep.equal({
      segments: segments[0]!.number,
      to: segments[0]!.baseHeight
    })
  })

  it('can leave an empty stream, which accepts writes as before', async () => {
    await stream.append('last')
    const from = await stream.trim({ before: 'end' })
    expect((await stream.tail()).end).to.equal(from)
    expect(await collect({ from: 'start', fresh: true })).to.deep.equal([])
    const kept = async (): Promise<string[]> =>
      await eventually('the trim is known', async () => {
        const { segments } = await stream.info()
        return segments[0]!.baseHeight === from && segments.map(({ segment }) => segment)
      })
    const segments = await kept()
    expect(await stream.trim({ before: 'end' })).to.equal(from)
    expect(await kept(), 'nothing is left to be trimmed').to.deep.equal(segments)
    const next = await stream.append('next', { expectTail: (await stream.tail()).token ?? 'empty' })
    expect(await failureOf(stream.append('late', { expectTail: 'empty' }))).to.be.instanceOf(TailMismatchError)

    expect((await collect({ from: 'start', fresh: true })).map(({ token }) => token)).to.deep.equal([next.token])
  })

  it('is rejected once the stream is locked, which keeps its blocks', async () => {
    await stream.lock()

    expect(await failureOf(stream.trim({ before: 'end' }))).to.be.instanceOf(StreamLockedError)
    expect(await collect({ from: 'start' })).to.have.length(1)
  })
})
