import { generateKeyPair } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { Client, overLibp2p } from '../../src/api/client-over-libp2p.js'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { LocalCluster } from './local-cluster.js'

describe('a client with an existing libp2p', () => {
  it('appends and reads, and keeps that libp2p running when it is closed', async () => {
    const cluster = await LocalCluster.start(1)
    const privateKey = await generateKeyPair('Ed25519')
    const libp2p = await createLibp2p({
      privateKey,
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()]
    })

    try {
      const stranger = await generateKeyPair('Ed25519')
      expect(() => overLibp2p(libp2p, stranger)).to.throw(
        InvalidArgumentError,
        `the private key is not that of ${libp2p.peerId.toString()}`
      )

      const client = new Client(overLibp2p(libp2p, privateKey), {
        peers: cluster.file.nodes.flatMap(({ addresses }) => addresses)
      })
      expect(client.peerId).to.equal(libp2p.peerId.toString())
      const stream = await client.createStream('own', { content: 'bytes', replication: 1 })
      const { token } = await stream.append('over it')
      expect(new TextDecoder().decode((await client.fetch(token)).data)).to.equal('over it')
      await client.close()

      expect(libp2p.status).to.equal('started')
      expect(libp2p.getConnections()).to.have.length(1)
    } finally {
      await libp2p.stop()
      await cluster.stop()
    }
  })
})
