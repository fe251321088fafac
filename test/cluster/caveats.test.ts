import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { eventually } from './eventually.js'
import { LocalCluster } from './local-cluster.js'
import type { Client } from '../../src/api/surface.js'

describe('the status of a cluster that one node can harm', () => {
  let cluster: LocalCluster

  /** Returns the first words of each caveat. */
  async function caveats (client: Client): Promise<string[]> {
    const status = await eventually('it answers', async () => await cluster.status(client, cluster.file.nodes[0]!))

    return (status.caveats ?? []).map(caveat => caveat.replace(status.peerId, 'NODE').split(' ', 5).join(' '))
  }

  before(async () => {
    cluster = await LocalCluster.start(1, { hasArchive: true })
  })

  after(async () => {
    await cluster.stop()
  })

  it('tells the operator why, also while the catalog is empty, and tells no other client', async () => {
    const operator = await cluster.operator()
    const first = ['Nodes are admins of streams,', 'Only 1 of the 3']
    await eventually('the status has caveats', async () => (await caveats(operator)).length > 0)
    expect(await caveats(operator)).to.deep.equal(first)

    await copyFile(join(cluster.dir, OPERATOR_KEY_FILE), join(cluster.data(0), OPERATOR_KEY_FILE))
    await operator.cluster.archive.enable()
    expect(await caveats(operator)).to.deep.equal([...first, "NODE has an operator's key.", 'Any node can delete the'])
    expect(await caveats(await cluster.connect())).to.deep.equal([])
  })
})
