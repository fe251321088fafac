/**
 * One process of the floor: `floor-server.js FOLDER PORT [FOLLOWER_PORT...]`. The master passes records to two
 * followers, and all three sync them. After the second sync, the master acknowledges and delivers the records.
 */
import { constants, fsyncSync, openSync, readFileSync, writeSync, writev } from 'node:fs'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import { dialFloor, onFloorRecords } from './floor-wire.js'
import type { TLSSocket } from 'node:tls'

const FILE_BYTES = 16 * 1024 * 1024
const PAGE_BYTES = 4096

const [folder, port, ...followerPorts] = process.argv.slice(2)
const file = openZeroedFile(join(folder!, `${port}.data`))
const unsynced: Buffer[] = []
const uncommitted: Buffer[] = []
/** how many records the master and each follower have synced */
const synced = [0, 0, 0]
/** the readers, by the port of their writer */
const readers = new Map<number, TLSSocket>()
/** The rows take turns, so only one writer is active at a time. */
let writer: TLSSocket
let master: TLSSocket | undefined
let position = 0
let committed = 0
let isSyncing = false

/** Opens a file whose writes are synced. As in Catenary, they overwrite zeros. */
function openZeroedFile (path: string): number {
  const plain = openSync(path, 'w')
  for (let at = 0; at < FILE_BYTES; at += PAGE_BYTES) {
    writeSync(plain, Buffer.alloc(PAGE_BYTES))
  }
  fsyncSync(plain)

  return openSync(path, constants.O_RDWR | constants.O_DSYNC)
}

function syncRecords (): void {
  if (isSyncing || unsynced.length === 0) {
    return
  }
  const records = unsynced.splice(0)
  isSyncing = true
  writev(file, records, position, (err, bytes) => {
    if (err != null) {
      throw err
    }
    position = (position + bytes) % (FILE_BYTES / 2)
    isSyncing = false
    if (master == null) {
      countSynced(0, records.length)
    } else {
      master.write(Buffer.concat(records))
    }
    syncRecords()
  })
}

function countSynced (shard: number, count: number): void {
  synced[shard]! += count
  const quorumEnd = synced.toSorted((a, b) => a - b)[1]!
  if (quorumEnd > committed) {
    const bytes = Buffer.concat(uncommitted.splice(0, quorumEnd - committed))
    committed = quorumEnd
    writer.write(bytes)
    readers.get(writer.remotePort!)?.write(bytes)
  }
}

function serveCaller (socket: TLSSocket, greeting: string): void {
  const [role, writerPort] = greeting.split(' ')
  if (role === 'reader') {
    readers.set(Number(writerPort), socket)
  } else if (role === 'master') {
    master = socket
  }
  socket.write('.')
  onFloorRecords(socket, records => {
    if (role === 'writer') {
      writer = socket
      uncommitted.push(...records)
    }
    for (const follower of followers) {
      follower.write(Buffer.concat(records))
    }
    unsynced.push(...records)
    syncRecords()
  })
}

const followers = await Promise.all(followerPorts.map(async port => await dialFloor(Number(port), 'master')))
for (const [index, follower] of followers.entries()) {
  onFloorRecords(follower, records => countSynced(index + 1, records.length))
}
const key = readFileSync(join(folder!, 'key.pem'))
const server = createServer({ key, cert: key, noDelay: true }, socket => {
  socket.once('data', greeting => serveCaller(socket, String(greeting)))
})
server.listen(Number(port), '127.0.0.1')
