import { expect } from 'chai'
import { runCommand } from './run-command.js'
import { VirtualCluster } from './virtual-cluster.js'
import { signer } from '../chain/examples.js'

describe('what an operator is told', () => {
  let cluster: VirtualCluster

  afterEach(async () => {
    await cluster.stop()
  })

  it('begins with a verdict, and includes shards only if they have a problem', async () => {
    cluster = await VirtualCluster.start(3, { zone: index => `zone-${index + 1}` })
    await runCommand(cluster, ['stream', 'create', 'orders'])
    await cluster.sleep(2_000)
    const status = async (...args: string[]): Promise<string> => (await runCommand(cluster, ['status', ...args])).stdout
    const zonesIn = (text: string): string[] =>
      [...text.matchAll(/^(\S+) \S+ +(zone-\d)/gm)].map(([, name, zone]) => `${name} ${zone}`)

    const healthy = await status()
    expect(healthy).to.match(/^Healthy: 3 nodes are up/).and.not.match(/^orders /m)
    expect(zonesIn(healthy)).to.deep.equal(['node-1 zone-1', 'node-2 zone-2', 'node-3 zone-3'])
    expect((await status('--copies')).match(/^orders /gm)).to.have.length(3)
    expect(JSON.parse(await status('--json'))).to.deep.include({ healthy: true, problems: [] })

    await cluster.stopNode(0)
    await cluster.sleep(40_000)
    const degraded = await status()
    expect(degraded).to.match(/^Needs attention: 1 node has not responded; 2 streams have too few copies/)
    expect(zonesIn(degraded)).to.deep.equal(zonesIn(healthy))
    expect(degraded.match(/^orders /gm)).to.have.length(2)
  })

  it('refuses a drain that takes copies away, and never calls the result healthy', async () => {
    cluster = await VirtualCluster.start(4)
    const run = async (line: string): ReturnType<typeof runCommand> => await runCommand(cluster, line.split(' '))
    await run('stream create orders')

    const both = await Promise.all([run('node drain node-4'), run('node drain node-3')])
    expect(both.map(({ code }) => code).sort()).to.deep.equal([0, 1])
    expect(both.map(({ stderr }) => stderr).join()).to.contain('orders would only have 2 copies')
    await cluster.sleep(20_000)
    expect(await run('status')).to.include({ code: 0 })

    expect(await run('node drain node-2')).to.include({ code: 1 })
    expect(await run('node drain node-2 --accept-fewer-copies')).to.include({ code: 0 })
    await cluster.sleep(20_000)
    expect(await run('status')).to.include({ code: 1 }).and.have.property('stdout')
      .that.contains('1 stream has a higher replication than the cluster has nodes in use')
  })

  it('does not blame the disk if a single node keeps one copy', async () => {
    cluster = await VirtualCluster.start(1)

    expect((await runCommand(cluster, ['stream', 'create', 'orders'])).stderr)
      .to.contain('with 1 copy, because the cluster has 1 node.')
  })

  it('does not miss a node that only the client still knows', async () => {
    cluster = await VirtualCluster.start(1)
    const operator = await cluster.operator()
    operator.context.metadata.learn([{ peerId: signer(3).peerId, addresses: ['/ip4/127.0.0.1/tcp/1'] }])
    expect(await operator.status()).to.have.length(2)

    expect((await runCommand(cluster, ['status'], { connect: async () => operator })).stdout)
      .to.match(/^Healthy: 1 node is up/)
  })
})
