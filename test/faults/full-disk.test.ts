import { expect } from 'chai'
import { randomBytes } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { CatenaryError, NoSpaceError, StorageError, TrimmedError } from '../../src/base/errors.js'
import { CATALOG_SEGMENT_BYTES } from '../../src/node/start/cluster-file.js'
import { joinCluster } from '../../src/node/start/join.js'
import { createNode } from '../../src/api/node/create-node.js'
import { DiskStorage } from '../../src/storage/disk-storage.js'
import { patienceMs } from '../patience.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { statusOfAll } from '../cluster/statuses.js'
import { lineOf, numberOf, writeLines } from '../cluster/lines.js'
import type { Stream } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
const ROOM_BYTES = CATALOG_SEGMENT_BYTES + 4 * SEGMENT_BYTES

describe('a full disk', () => {
  let cluster: LocalCluster

  beforeEach(async () => {
    cluster = await LocalCluster.start(1, { diskSpaceBytes: () => ROOM_BYTES })
  })
  afterEach(async () => {
    await cluster.stop()
  })

  it('rejects a stream without space for it', async () => {
    const client = await cluster.connect()

    expect(await failureOf(client.createStream('large', { content: 'bytes' }))).to.be.instanceOf(NoSpaceError).that
      .includes({
        neededBytes: 8 * 1024 * 1024,
        availableBytes: 4 * SEGMENT_BYTES
      })
    await (await cluster.connect()).createStream('small', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
  })

  it('finally accepts the first segment of a stream that it rejected once', async () => {
    const create = Reflect.get(DiskStorage.prototype, 'create')
    DiskStorage.prototype.create = async function (header) {
      DiskStorage.prototype.create = create
      throw new StorageError(`${header.segment}: ENOSPC: no space left on device`)
    }
    const client = await cluster.connect()
    const stream = await client.createStream('late', { content: 'bytes', segmentBytes: SEGMENT_BYTES })

    expect((await stream.append('block')).height).to.equal(0)
  })

  it('causes errors for writers without losing data, and accepts writes again once there is space', async () => {
    const client = await cluster.connect()
    const stream = await client.createStream('growing', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    let acked = 0
    const writer = stream.writer({
      deadlineMs: 1000,
      answerTimeoutMs: patienceMs(30_000),
      inFlightBytes: 16 * 1024,
      onAck: frame => {
        acked += frame.count
      }
    })

    const err = await failureOf(writeLines(writer, 0, 10_000))
    expect(err).to.be.instanceOf(CatenaryError)
    expect(err.message).to.match(/disk space/)
    expect(acked).to.be.greaterThan(1000)

    await cluster.stopNode(0)
    await cluster.startNode(0, { diskSpaceBytes: 2 * ROOM_BYTES })
    await stream.append(Buffer.from('line last'))
    const blocks = []
    for await (const block of stream.stream({ fresh: true })) {
      blocks.push(block)
    }
    const numbers = blocks.slice(0, -1).map(numberOf)
    expect(numbers).to.deep.equal(numbers.map((_, index) => index))
    expect(numbers.length).to.be.at.least(acked)
    expect(Buffer.from(blocks.at(-1)!.data).toString()).to.equal('line last')
  })
})

describe('disks of different small sizes', () => {
  const segments = [3, 6, 9]
  let cluster: LocalCluster
  let stream: Stream
  let written = 0

  before(async () => {
    cluster = await LocalCluster.start(3, {
      diskSpaceBytes: index => CATALOG_SEGMENT_BYTES + segments[index]! * SEGMENT_BYTES,
      trimDelayMs: 3_600_000
    })
    stream = await (await cluster.operator()).createStream('growing', {
      content: 'bytes',
      segmentBytes: SEGMENT_BYTES,
      replication: 1
    })
  })
  after(async () => {
    await cluster.stop()
  })

  /** Writes line after line until one is refused for want of room: that one may be written all the same. */
  async function writeUntilFull (): Promise<void> {
    // a node that is slow to answer still has disk space
    const writer = stream.writer({
      deadlineMs: patienceMs(5_000),
      answerTimeoutMs: patienceMs(30_000),
      inFlightBytes: 16 * 1024,
      onAck: frame => {
        written += frame.count
      }
    })
    const err = await failureOf(writeLines(writer, written, written + 100_000))
    expect(err.message).to.match(/disk space/)
    // whatever was on its way
    written = Math.max(written, (await readNumbers()).at(-1)! + 1)
  }

  async function readNumbers (): Promise<number[]> {
    const numbers: number[] = []
    for await (const block of stream.stream({ fresh: true })) {
      numbers.push(numberOf(block))
    }

    return numbers
  }

  /** Checks that every line that wasn't trimmed exists once, in order. */
  async function expectAll (isTrimmed: boolean): Promise<void> {
    // a read may begin at a node that doesn't know about the trim yet
    const numbers = await eventually(
      'it is read from its start',
      async () =>
        await readNumbers().catch((err: unknown) => {
          if (!(err instanceof TrimmedError)) {
            throw err
          }
          return undefined
        })
    )
    const first = isTrimmed ? numbers[0]! : 0
    expect(numbers).to.deep.equal(Array.from({ length: written - first }, (_, index) => first + index))
  }

  const filesOf = async (data: string): Promise<number> =>
    (await readdir(join(data, 'streams', stream.id)).catch(() => [])).filter(name => name.endsWith('.data')).length

  it('get segments according to their space, until it is used up: then writers get an error, and nothing is lost', async () => {
    await writeUntilFull()

    // one that is sealed takes no more than it holds and its index, so there may be some more, or one less
    const files = await Promise.all(segments.map(async (_, index) => await filesOf(cluster.data(index))))
    files.forEach((count, index) => {
      expect(count).to.be.at.least(segments[index]! - 1)
    })
    const statuses = await statusOfAll(await cluster.operator())
    expect(statuses.map(({ freeBytes }) => freeBytes < SEGMENT_BYTES)).to.deep.equal([true, true, true])
    await expectAll(false)
  })

  it('have space again after a trim', async () => {
    const waiting = stream.append(lineOf(written))
    const { segments } = await stream.info()
    await stream.trim({ before: segments.at(-2)!.baseHeight })
    await waiting
    written++
    await expectAll(true)
  })

  it('are joined by another one, which is used immediately', async () => {
    await writeUntilFull()
    const waiting = stream.append(lineOf(written))
    const data = join(cluster.dir, 'newcomer')
    const joined = await joinCluster(data, await (await cluster.operator()).cluster.ticket())
    const node = await createNode({ cluster: joined, data, diskSpaceBytes: 2.5 * SEGMENT_BYTES })
    try {
      await waiting
      written++
      expect(await filesOf(data)).to.equal(1)
      await expectAll(true)
      await writeUntilFull()
      expect(await filesOf(data)).to.equal(2)
    } finally {
      await node.stop()
    }
  })
})

describe('a node with just enough room for the retention', () => {
  const segmentBytes = 2 * 1024 * 1024
  let cluster: LocalCluster

  beforeEach(async () => {
    cluster = await LocalCluster.start(1, { diskSpaceBytes: () => CATALOG_SEGMENT_BYTES + 2 * segmentBytes + 100_000 })
  })
  afterEach(async () => {
    await cluster.stop()
  })

  for (const compression of ['none', 'zstd'] as const) {
    it(`keeps accepting writes with the compression ${compression}`, async () => {
      const client = await cluster.connect(undefined, { deadlineMs: patienceMs(10_000) })
      const stream = await client.createStream('orders', {
        content: 'bytes',
        segmentBytes,
        compression,
        retention: { segments: 1 }
      })
      for (let index = 0; index < 200; index++) {
        // hex digits shrink to half their size
        await stream.append(randomBytes(30_000).toString('hex'))
      }

      expect((await stream.info()).segments.at(-1)?.number).to.equal(6)
    })
  }
})
