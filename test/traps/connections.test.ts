/** How connections, topologies and identify of the locked libp2p behave where one might expect something else. */
import { nextEvent, PROTOCOL, rejection, startNode, until } from './nodes.js'
import { expect } from 'chai'
import type { BasicServices } from './nodes.js'
import type { Connection, Libp2p } from '@libp2p/interface'

describe('traps: connections', () => {
  let local: Libp2p<BasicServices>
  let remote: Libp2p<BasicServices>

  beforeEach(async () => {
    local = await startNode()
    remote = await startNode()
    await remote.handle(PROTOCOL, () => undefined)
  })

  afterEach(async () => {
    await Promise.all([local.stop(), remote.stop()])
  })

  async function identified (dial: Promise<Connection>): Promise<Connection> {
    const [connection] = await Promise.all([dial, nextEvent(local, 'peer:identify')])

    return connection
  }

  it('a topology that is registered late is not notified of peers that are already connected', async () => {
    const first = await identified(local.dial(remote.getMultiaddrs()))
    const told: Connection[] = []
    await local.services.registrar.register(PROTOCOL, {
      onConnect: (_peer, connection) => {
        told.push(connection)
      }
    })
    const second = await identified(local.dial(remote.getMultiaddrs(), { force: true }))
    await until(() => told.length > 0)

    expect(told).to.deep.equal([second])
    expect(local.getConnections()).to.include(first)
  })

  it('a topology without filter is notified of a peer once for each of its connections', async () => {
    const told: string[] = []
    await local.services.registrar.register(PROTOCOL, {
      onConnect: peer => {
        told.push(peer.toString())
      }
    })
    await identified(local.dial(remote.getMultiaddrs()))
    await identified(local.dial(remote.getMultiaddrs(), { force: true }))
    await until(() => told.length > 1)

    expect(told).to.deep.equal([remote.peerId.toString(), remote.peerId.toString()])
  })

  it('a peer with hundreds of protocols cannot be identified', async () => {
    const connection = await identified(local.dial(remote.getMultiaddrs()))
    expect((await local.services.identify.identify(connection)).protocols).to.include(PROTOCOL)

    for (let index = 0; index < 400; index++) {
      await remote.handle(`/catenary-traps/segment-${index}/1.0.0`, () => undefined)
    }

    const err = await rejection(local.services.identify.identify(connection))
    expect(err.name).to.equal('InvalidDataLengthError')
  })
})
