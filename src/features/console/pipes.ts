/** Connects WebSockets of the console's page to the ports of nodes, byte by byte. */
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { multiaddr } from '@multiformats/multiaddr'
import { createWebSocketStream, WebSocketServer } from 'ws'
import { addressGroupOf } from '../../base/address-group.js'
import { systemClock } from '../../base/clock.js'
import { FairBoundedSet } from '../../base/fair-bounded-set.js'
import { RateLimiter } from '../../base/rate-limiter.js'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Clock } from '../../base/clock.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'

/**
 * The maximum number of pipes that may be open. A pipe connects one WebSocket of the page to the port of one node. A
 * page needs one pipe for each node. Beyond this limit, the IP address with the most pipes loses its oldest pipe.
 */
export const PIPES_MAX = 256
/**
 * The maximum number of pipes that one IP address may open per second. The nodes can't apply this limit, because to
 * them all pipes come from this machine.
 */
const PIPES_PER_SECOND = 50
const CONNECT_TIMEOUT_MS = 3_000
/**
 * The maximum number of bytes of a WebSocket message, into which the page's libp2p packs several smaller messages of
 * its own.
 */
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024

export class Pipes {
  readonly #nodes: () => readonly PeerAddresses[]
  readonly #server = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: MESSAGE_BYTES_MAX })
  readonly #open = new FairBoundedSet<Duplex>(PIPES_MAX, 'newest')
  readonly #limiter: RateLimiter

  /** @param nodes - returns the only nodes that pipes may lead to */
  constructor (nodes: () => readonly PeerAddresses[], clock: Clock = systemClock) {
    this.#nodes = nodes
    this.#limiter = new RateLimiter({ clock, perSecond: PIPES_PER_SECOND, most: 2 * PIPES_PER_SECOND })
  }

  /**
   * Answers a request for a WebSocket. Returns false if the request is rejected.
   *
   * @param peerId - the node to connect to; undefined to reject the request
   */
  open (request: IncomingMessage, socket: Duplex, head: Buffer, peerId: string | undefined): boolean {
    socket.on('error', () => {
      socket.destroy()
    })
    const from = addressGroupOf(request.socket.remoteAddress)
    const node = this.#nodes().find(node => node.peerId === peerId)
    if (peerId == null) {
      refuse(socket, '403 Forbidden')
      return false
    }
    if (node == null) {
      refuse(socket, '404 Not Found')
      return false
    }
    if (this.#limiter.backInMs(from) > 0) {
      refuse(socket, '429 Too Many Requests')
      return false
    }
    this.#limiter.use(from)
    this.#open.add(socket, from)?.destroy()
    socket.once('close', () => {
      this.#open.delete(socket)
    })

    connectToAny(node.addresses).then(port => {
      if (socket.destroyed) {
        port.destroy()
        return
      }
      socket.once('close', () => {
        port.destroy() // This also covers an invalid handshake, for which the callback below isn't called.
      })
      this.#server.handleUpgrade(request, socket, head, webSocket => {
        const stream = createWebSocketStream(webSocket)
        pipeline(stream, port, stream, () => {
          webSocket.terminate()
        })
      })
    }, () => {
      refuse(socket, '502 Bad Gateway')
    })

    return true
  }

  closeAll (): void {
    for (const socket of this.#open) {
      socket.destroy()
    }
  }
}

function refuse (socket: Duplex, status: string): void {
  socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`, () => {
    socket.destroy() // the client may never close its side, so the socket is destroyed
  })
}

/** Connects to the first address that answers. */
async function connectToAny (addresses: readonly string[]): Promise<Socket> {
  for (const address of addresses) {
    const [host, transport] = multiaddr(address).getComponents()
    if (host?.value != null && transport?.name === 'tcp') {
      const socket = await connected(host.value, Number(transport.value))
      if (socket != null) {
        return socket
      }
    }
  }

  throw new Error('no address answers')
}

async function connected (host: string, port: number): Promise<Socket | undefined> {
  return await new Promise(resolve => {
    const socket = connect({ host, port, noDelay: true, timeout: CONNECT_TIMEOUT_MS })
    const giveUp = (): void => {
      socket.destroy()
      resolve(undefined)
    }
    socket.once('timeout', giveUp).once('error', giveUp).once('connect', () => {
      socket.setTimeout(0).off('timeout', giveUp).off('error', giveUp)
      socket.on('error', () => {/* the error also ends the pipeline */})
      resolve(socket)
    })
  })
}
