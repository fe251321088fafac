/**
 * Emulates long links in a process that was started with `--import long-links.js?roundTripMs=MS`. Each TLS socket sends
 * its writes half a round trip later, in order. Timers can add about a millisecond. Handshakes aren't delayed, and the
 * links have no limit on the bytes in flight.
 */
import { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { TLSSocket } from 'node:tls'

const ONE_WAY_MS = Number(new URL(import.meta.url).searchParams.get('roundTripMs')) / 2

type SocketAction = (done: (err?: Error | null) => void) => void

/** the last action in the queue of each socket */
const queueEnds = new WeakMap<Socket, Promise<void>>()

async function afterOneWay (socket: Socket, previous: Promise<void> | undefined, action: SocketAction): Promise<void> {
  const dueMs = performance.now() + ONE_WAY_MS
  await previous
  // A timer can fire early, because it counts whole milliseconds.
  while (performance.now() < dueMs) {
    await delay(Math.max(1, Math.round(dueMs - performance.now())))
  }
  if (socket.destroyed) {
    return
  }
  const err = await new Promise<Error | null | undefined>(action)
  if (err != null) {
    socket.destroy(err)
  }
}

function enqueueAction (socket: Socket, action: SocketAction): void {
  queueEnds.set(socket, afterOneWay(socket, queueEnds.get(socket), action))
}

// A write completes immediately, so that the next write doesn't wait for it. Its bytes must therefore be copied.
TLSSocket.prototype._writev = function (chunks: Array<{ chunk: Buffer | string, encoding: BufferEncoding }>, callback) {
  const parts = chunks.map(({ chunk, encoding }) => typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk)
  const bytes = Buffer.concat(parts)
  enqueueAction(this, done => Socket.prototype._write.call(this, bytes, 'buffer' as BufferEncoding, done))
  callback()
}

TLSSocket.prototype._write = function (chunk: Buffer | string, encoding, callback) {
  this._writev!([{ chunk, encoding }], callback)
}

TLSSocket.prototype._final = function (callback) {
  enqueueAction(this, done => {
    Socket.prototype._final.call(this, callback)
    done()
  })
}
