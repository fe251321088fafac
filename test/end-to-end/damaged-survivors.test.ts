import { readFile, writeFile } from 'node:fs/promises'
import { expect } from 'chai'
import { filesWith } from '../cluster/data-files.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { askToTend } from '../../src/features/tables/client/compaction.js'

describe('a compacted stream with a damaged survivor', () => {
  let cluster: LocalCluster

  before(async () => {
    cluster = await LocalCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
  })

  it('fails to verify, in the cluster and in a backup', async () => {
    const client = await cluster.operator()
    const prices = await client.createStream('prices', { compact: true, partitions: 2, segmentBytes: 65_536 })
    await prices.append({ key: 'd', value: 'the price' }, { partition: 1 })
    await prices.compact()
    const codesOf = async (...lines: string[]): Promise<number[]> =>
      await Promise.all(lines.map(async line => (await runCommand(cluster, line.split(' '))).code))
    const checks = ['stream verify prices', 'stream verify prices/1 --archive backup', 'backup verify backup']
    expect(await codesOf('backup backup')).to.deep.equal([0])
    expect(await codesOf(...checks)).to.deep.equal([0, 0, 0])

    // this seals the companion: damage in an open segment would be found when the node starts
    await askToTend(
      await cluster.node(0).client().openPartition('prices/1/compacted'),
      true,
      new AbortController().signal
    )
    await cluster.stopNode(0)
    for (const file of await filesWith(cluster.dir, 'the price')) {
      const bytes = await readFile(file)
      bytes.write('THE', bytes.indexOf('the price'))
      await writeFile(file, bytes)
    }
    await cluster.startNode(0)

    expect(await codesOf(...checks)).to.deep.equal([1, 1, 1])
  })
})
