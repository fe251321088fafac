/** A connection guard that has rejected 20 000 strangers because it was full. */
import { multiaddr } from '@multiformats/multiaddr'
import { RejectionLog } from '../../src/base/rejection-log.js'
import { ConnectionGuard } from '../../src/transport/connection-guard.js'
import { reportGrowth, usedBytes } from './heap.js'
import type { MultiaddrConnection, PeerId } from '@libp2p/interface'

const STRANGERS = 20_000
const WARM = 1_000

const refusals = new RejectionLog({ report: () => {} })
const door = new ConnectionGuard({ refusals, connectionsMax: 1 })

function isDenied (number: number): unknown {
  const connection = Object.assign(new EventTarget(), {
    status: 'open',
    remoteAddr: multiaddr(`/ip4/10.0.0.${Math.min(number, 1)}/tcp/1`),
    abort: () => {
      connection.status = 'aborted'
      connection.dispatchEvent(new Event('close'))
    }
  })

  return door.gater.denyInboundEncryptedConnection!(
    `stranger ${number}` as unknown as PeerId,
    connection as unknown as MultiaddrConnection
  )
}

let before = 0
for (let number = 0; number <= STRANGERS; number++) {
  // one that isn't denied is kept by libp2p
  if (isDenied(number) !== number > 0) {
    throw new Error(`connection ${number} of one that has room was ${number > 0 ? 'accepted' : 'denied'}`)
  }
  if (number === WARM) {
    before = await usedBytes()
  }
}
await reportGrowth(before, door)
refusals.close()
