/** Keys that log in at a gateway, and have few permissions. */
import { expect } from 'chai'
import { RESERVED_BYTES_PER_PEER } from '../../src/features/logins/server/request-memory.js'
import { makePassword } from '../../src/features/logins/signed-password.js'
import { signerOf } from '../../src/transport/keys.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { HttpClient } from '../features/http-api/http-client.js'
import { createAcls, throwIfFailed } from '../features/kafka/acl-client.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { connectToGateway, gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { Socket } from 'node:net'
import type { Client } from '../../src/api/surface.js'
import type { Signer } from '../../src/chain/index.js'

describe('keys at a gateway', () => {
  let cluster: VirtualCluster
  let operator: Client

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1, { http: true, kafka: gatewayWithSockets, closed: true })
    operator = await cluster.operator()
  })
  afterEach(async () => {
    await cluster.stop()
  })

  async function logInToKafka (key: Signer): Promise<[RawClient, Socket]> {
    const socket = await connectToGateway(cluster.newPeer(), cluster.file.nodes[0]!.peerId)
    const kafka = new RawClient(socket)
    const password = await makePassword(key, cluster.file.cluster, cluster.now() + 3_600_000)
    throwIfFailed(await kafka.ask('SaslHandshake', 1, { mechanism: 'PLAIN' }))
    throwIfFailed(await kafka.ask('SaslAuthenticate', 1, { authBytes: Buffer.from(`\0${key.peerId}\0${password}`) }))

    return [kafka, socket]
  }

  it("can't take all memory for Kafka's requests from one address, with only the grants to everyone", async () => {
    await operator.access.grant({ subject: '*', rights: ['read'], streams: 'news' })
    const [known] = await logInToKafka(signerOf(cluster.operatorKey))
    const beginning = Buffer.alloc(6)
    beginning.writeInt32BE(RESERVED_BYTES_PER_PEER - 4)
    for (let count = 0; count < 140; count++) {
      const [, socket] = await logInToKafka(signerOf(cluster.newKey()))
      socket.write(beginning)
    }
    await cluster.sleep(1_000)
    const beganMs = cluster.now()
    const topics = Array.from({ length: 40 }, (_, at) => ({ name: `${at}`.padEnd(200, 'x') }))
    await known.ask('Metadata', 4, { topics, allowAutoTopicCreation: false })

    expect(cluster.now() - beganMs).to.be.below(5_000)
  })

  it("can't find a stream that is denied to them by creating a stream with the name of a partition", async () => {
    const privateKey = cluster.newKey()
    const key = signerOf(privateKey)
    await operator.createStream('orders', { content: 'records', partitions: 2 })
    await operator.access.grant({ subject: key.peerId, rights: ['create'], streams: 'o*' })
    await operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: 'o*' })
    const [admin] = await logInToKafka(signerOf(cluster.operatorKey))
    await createAcls(
      admin,
      ['orders', 'offers'].map(pattern => ({ user: key.peerId, operation: 'ALL', pattern, isDenial: true }))
    )
    const http = HttpClient.of(cluster, 0, key)
    const statuses = []
    for (const name of ['orders/0', 'orders/1', 'offers/0', 'offers/1', 'other/1']) {
      statuses.push((await http.put(`stream/${encodeURIComponent(name)}`)).status)
    }

    const client = await cluster.connect(undefined, { privateKey })
    const refusalsFor = async (whole: string): Promise<string[]> => {
      const refusals = []
      for (const suffix of ['', '/pipelines/copy', '/groups/billing', '/compacted', '/pipelines/copy/groups/billing']) {
        const refusal = await client.createStream(`${whole}/1${suffix}`, { content: 'bytes' }).then(
          () => 'created',
          String
        )
        refusals.push(refusal.replaceAll(whole, 'NAME'))
      }
      return refusals
    }
    const existing = await refusalsFor('orders')

    expect(statuses).to.deep.equal([403, 403, 403, 403, 201])
    expect(existing.map(refusal => refusal.split(':')[0])).to.deep.equal(Array(5).fill('NotAllowedError'))
    expect(await refusalsFor('offers')).to.deep.equal(existing)
    expect((await client.createStream('other/2', { content: 'bytes' })).name).to.equal('other/2')
  })
})
