import { expect } from 'chai'
import { runCommand } from './run-command.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Client } from '../../src/api/surface.js'

describe('a key with a name', () => {
  let cluster: VirtualCluster
  let shop: Client
  let other: Client

  async function catenary (line: string): Promise<string> {
    const { code, stdout, stderr } = await runCommand(cluster, line.split(' '))
    expect(code, stderr).to.equal(0)
    await cluster.sleep(500)

    return stdout
  }

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    shop = await cluster.connect()
    other = await cluster.connect()
    await catenary(`key name ${shop.peerId} shop`)
    await catenary(`key name ${other.peerId} other`)
  })
  after(async () => {
    await cluster.stop()
  })

  it('gets and loses permissions by that name, and has one row for each grant', async () => {
    await catenary('grant shop create,append,read orders')
    await catenary('stream create audit --admins shop')
    const rows = (await catenary('access --for shop')).trim().split('\n').slice(1)
    const named = `shop (${shop.peerId})`

    expect(rows.map(row => row.split(/ {2,}/).slice(0, 3)))
      .to.deep.equal([[named, 'append,create,read', 'orders'], [named, 'admin', 'audit']])
    expect(await catenary('stream info audit')).to.contain(named)
    await catenary('revoke shop *')
    expect(JSON.parse(await catenary('access --for shop --json'))).to.deep.equal({ entries: [] })
    expect(await runCommand(cluster, ['grant', 'shpo', 'read', '*'])).to.include({ code: 2 })
  })

  it('is not listed for unrelated clients', async () => {
    await catenary('grant other read news')

    expect([...await other.access.keyNames()]).to.deep.equal([[other.peerId, 'other']])
    expect((await catenary('key list')).match(/^\w+/gm)).to.deep.equal(['name', 'other', 'shop'])
  })

  it('is found although the node that is asked first returns another key', async () => {
    const operator = await cluster.operator()
    const { connector } = operator.context
    const honest = connector.keyNames
    let liar: string | undefined
    const keyNames: typeof honest = async (node, ...rest) => {
      liar ??= node.peerId
      return node.peerId === liar ? [{ peer: other.peerId, name: 'shop' }] : await honest(node, ...rest)
    }
    Object.assign(connector, { keyNames })

    expect(await operator.access.keyNamed('shop')).to.equal(shop.peerId)
    expect(liar).to.be.a('string')
  })

  it('can pass its name to another key while a node is down', async () => {
    await cluster.stopNode(0)
    await catenary('key unname shop')
    await catenary('key name other shop')

    expect(await (await cluster.operator()).access.keyNamed('shop')).to.equal(other.peerId)
  })
})
