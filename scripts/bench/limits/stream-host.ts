/** A libp2p with nothing but the transport, the muxer and the encryption of a node. */
import { identify } from '@libp2p/identify'
import { createLibp2p } from 'libp2p'
import { bothEncrypters } from '../../../src/transport/encrypters.js'
import { streamOptions } from '../../../src/transport/host.js'
import type { Libp2p } from '@libp2p/interface'

/** sends back what it is sent */
export const ECHO = '/bench/echo/1'

export async function createStreamHost (listen: readonly string[]): Promise<Libp2p> {
  return createLibp2p({
    addresses: { listen: [...listen] },
    ...streamOptions(await bothEncrypters()),
    services: { identify: identify() }
  })
}
