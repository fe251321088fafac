import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { getNetConfig } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { tcpWithSocketCleanup } from '../../../src/transport/patches/tcp-with-socket-cleanup.js'
import { giveUpSignal } from '../../patience.js'
import type { AddressInfo, Socket } from 'node:net'
import type { Transport, Upgrader } from '@libp2p/interface'

/** libp2p's part that makes connections of sockets, and here forgets them */
const forgetful = { upgradeInbound: async () => {}, upgradeOutbound: async () => undefined } as unknown as Upgrader

describe('TCP with socket cleanup', () => {
  it('leaves no socket open that libp2p has forgotten, whichever side opened it', async () => {
    const server = createServer()
    let transport: Transport | undefined
    const libp2p = await createLibp2p({
      transports: [components => {
        transport = tcpWithSocketCleanup()(components)
        return transport
      }]
    })
    try {
      server.listen(0, '127.0.0.1')
      await once(server, 'listening')
      const accepted = once(server, 'connection')
      await transport!.dial(multiaddr(`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`), {
        signal: giveUpSignal(),
        upgrader: forgetful
      })
      const [dialled] = await accepted as [Socket]

      const listener = transport!.createListener({ upgrader: forgetful })
      await listener.listen(multiaddr('/ip4/127.0.0.1/tcp/0'))
      const caller = connect(getNetConfig(listener.getAddrs()[0]!).port!, '127.0.0.1')
      await once(caller, 'connect')

      const ended = [dialled, caller].map(socket => once(socket.resume().on('error', () => {}), 'close'))
      expect([dialled.destroyed, caller.destroyed]).to.deep.equal([false, false])
      await libp2p.stop()
      await Promise.all(ended)
      await listener.close()
    } finally {
      await libp2p.stop()
      server.close()
    }
  })
})
