import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { BlockKind } from '../../src/chain/index.js'
import { collect } from '../client/support.js'
import { connect } from '../../src/api/connect.js'
import { startTestCluster } from '../../src/api/node/test-cluster.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { ArchiveStatus, Stream } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024

/** Seals three segments, of which two can be archived. */
async function fill (stream: Stream): Promise<void> {
  for (let count = 0; count < 24; count++) {
    await stream.append('x'.repeat(7_000))
  }
}

async function dataFilesIn (folder: string): Promise<number[]> {
  return (await readdir(folder)).filter(name => name.endsWith('.data')).map(name => parseInt(name, 10)).sort()
}

describe('the commands for the archive', () => {
  let cluster: LocalCluster

  const catenary = async (line: string, code = 0): Promise<string> => {
    const result = await runCommand(cluster, line.split(' '))
    expect(result.code, `${line}: ${result.stderr}`).to.equal(code)
    return result.stdout + result.stderr
  }
  const status = async (): Promise<ArchiveStatus> =>
    JSON.parse(await catenary('archive status --json')) as ArchiveStatus

  before(async () => {
    cluster = await LocalCluster.start(2, { hasArchive: true })
  })
  after(async () => {
    await cluster.stop()
  })

  it("refuse a directory that the nodes don't share, or that is inside a data directory", async () => {
    await cluster.stopNode(1)
    expect((await failureOf(cluster.startNode(1, { archive: join(cluster.data(1), 'archive') }))).message)
      .to.contain('inside the data directory')
    await cluster.startNode(1, { archive: join(cluster.dir, 'unshared') })
    const { code, stderr } = await runCommand(cluster, ['archive', 'enable'])

    expect(code).not.to.equal(0)
    expect(stderr).to.contain('unshared')
    expect((await status()).enabled).to.equal(false)
    await cluster.stopNode(1)
    await cluster.startNode(1)
  })

  it('set the options of a cluster and of streams, with their partitions', async () => {
    await catenary('archive enable --keep-local 2h')
    await catenary('stream create orders --partitions 2 --segment-size 64KiB --keep-local 0s')
    await catenary('stream create scratch --no-archiving')
    await catenary('stream create prices --keep-local 30d')
    await catenary('stream lock prices')
    await catenary('stream alter prices --keep-local cluster')
    expect(await catenary('stream alter orders/1 --no-archiving', 1)).to.contain('--archiving')

    expect((await status()).streams.map(({ name, mode, keepLocalMs }) => [name, mode, keepLocalMs])).to.deep.equal([
      ['orders/0', 'on', 0],
      ['orders/1', 'on', 0],
      ['prices', 'on', 7_200_000],
      ['scratch', 'off', 7_200_000]
    ])
  })

  it('count no archived segment as held by a node, and report a missing object', async () => {
    const client = await cluster.operator()
    const stream = await client.openStream('orders/1')
    await fill(stream)
    await eventually('the nodes have deleted two segments', async () => {
      const files = await Promise.all(
        [0, 1].map(async node => await dataFilesIn(join(cluster.data(node), 'streams', stream.id)))
      )
      return files.join() === '2,3,2,3'
    })
    expect(await catenary('archive status')).to.match(/orders\/1 +on +0 s +2 +0 +0 +0/)
    const frames = (await collect(stream.frames())).flatMap(({ frames }) => frames)
    expect(await stream.size()).to.deep.equal({
      entries: frames.at(-1)!.end,
      bytes: frames.filter(({ kind }) => kind !== BlockKind.seal).reduce((sum, { length }) => sum + length, 0)
    })
    // one segment of the catalog, two of this stream, and one of each other stream
    expect((await client.cluster.holdings(cluster.node(1).peerId)).segments).to.equal(6)
    expect((await client.cluster.needed(cluster.node(1).peerId)).filter(({ isOpen }) => !isOpen)).to.deep.equal([])

    const folder = join(cluster.dir, 'archive', 'streams', stream.id)
    await rm(join(folder, (await readdir(folder)).sort()[0]!))
    expect(await catenary('archive status', 1)).to.contain('orders/1 has 1 missing or damaged segment (number 0')

    await catenary('archive disable')
    expect((await client.cluster.archive.status()).enabled).to.equal(false)
  })
})

describe('a test cluster with an archive', () => {
  it('serves the blocks that have left its disk', async () => {
    await using cluster = await startTestCluster({ archive: true })
    const client = await connect({ peers: cluster.peers })
    try {
      const stream = await client.createStream('orders', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
      await fill(stream)
      const folder = join(cluster.archive!, '..', 'node-1', 'streams', stream.id)
      await eventually('the node has deleted two segments', async () => (await dataFilesIn(folder)).join() === '2,3')

      const sizes: number[] = []
      for await (const { data } of stream.stream()) {
        sizes.push(data.length)
      }
      expect(sizes).to.deep.equal(Array<number>(24).fill(7_000))
    } finally {
      await client.close()
    }
  })
})
