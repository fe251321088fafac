/** The floor's protocol: the caller names its role, and gets one byte back. Then both sides only send records. */
import { once } from 'node:events'
import { connect } from 'node:tls'
import { TIMED_RECORD_BYTES } from './rows.js'
import type { TLSSocket } from 'node:tls'

/** @param role - a reader adds the port of the writer whose records it reads */
export async function dialFloor (port: number, role: 'master' | 'writer' | `reader ${number}`): Promise<TLSSocket> {
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }).setNoDelay(true)
  socket.write(role)
  await once(socket, 'data')

  return socket
}

export function onFloorRecords (socket: TLSSocket, handle: (records: Buffer[]) => void): void {
  let rest: Buffer = Buffer.alloc(0)
  socket.on('data', (bytes: Buffer) => {
    const records = []
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes])
    while (rest.length >= TIMED_RECORD_BYTES) {
      records.push(rest.subarray(0, TIMED_RECORD_BYTES))
      rest = rest.subarray(TIMED_RECORD_BYTES)
    }
    handle(records)
  })
}
