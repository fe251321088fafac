// Appends and reads with libp2p and Catenary's .proto files only, as a client in another language would. See
// docs/reference/protocol.md for the messages, and docs/reference/formats.md for frames and hashes.
import { createHash, randomBytes } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { lpStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import protobuf from 'protobufjs'

const BLOCK_HEADER_BYTES = 112
const FRAME_HEADER_BYTES = 128
const QUORUM = 2

const [peer] = process.env.CATENARY_PEERS.split(',')
const libp2p = await createLibp2p({ transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()] })
try {
  const streamId = await createStream(peer, `raw-${Date.now()}`)
  const texts = ['one', 'two', 'three']
  const master = await masterOf(peer, streamId)
  await append(master, streamId, texts)
  // any node can be read, but others learn of a commit a moment after the writer
  for (const { height, data } of await read(master, streamId)) {
    console.log(`${height}: ${data}`)
  }

  await append(peer, Buffer.alloc(32), ['for a stream that does not exist']).catch(err => {
    console.log(err.message)
  })
} finally {
  await libp2p.stop()
}

async function createStream (address, name) {
  const everybody = ['*']
  const wire = await open(address, 'admin')
  await wire.ask('AdminCall', {
    createStream: {
      settings: {
        name,
        replication: 3,
        segmentBytes: 64 * 1024 * 1024,
        batchBytesMax: 1024 * 1024,
        durability: 'sync',
        writers: everybody,
        readers: everybody,
        admins: everybody
      },
      nonce: randomBytes(16)
    }
  })
  const result = await wire.answer('AdminResult')

  return result.createStream.stream
}

/** Returns the address of the stream's master. */
async function masterOf (address, streamId) {
  const wire = await open(address, 'directory')
  await wire.ask('DirectoryCall', { lookup: { key: { stream: streamId } } })
  const { lookup } = await wire.answer('DirectoryResult')

  return lookup.master.addresses[0]
}

/** Appends each text in a separate frame. */
async function append (address, streamId, texts) {
  const wire = await open(address, 'append')
  for (const [index, text] of texts.entries()) {
    await wire.ask('AppendRequest', { id: index + 1, stream: streamId, ack: QUORUM, frame: frameOf(Buffer.from(text)) })
  }
  for (let acknowledged = 0; acknowledged < texts.length;) {
    // an answer with id 0 only grants credit: the number of further bytes that may be in flight
    const { id } = await wire.answer('AppendAnswer')
    acknowledged = id === 0 ? acknowledged : id
  }
  await wire.close()
}

/** Reads all blocks of the stream's first segment, and verifies the chain. */
async function read (address, streamId) {
  const wire = await open(address, 'read')
  await wire.ask('ReadRequest', { stream: streamId })
  const blocks = []
  let prevHash = streamId
  for (;;) {
    const { frames, end } = await wire.answer('ReadAnswer')
    for (let at = 0; at < frames.length; at += frames.readUInt32LE(at + 8)) {
      const frame = frames.subarray(at, at + frames.readUInt32LE(at + 8))
      for (const block of blocksOf(frame, prevHash)) {
        blocks.push(block)
        prevHash = block.hash
      }
      if (!prevHash.equals(frame.subarray(96, 128))) {
        throw new Error('the chain is broken')
      }
    }
    if (end != null) {
      break
    }
    // A credit of 0 bytes would be an empty message, which the node takes for the next request.
    if (frames.length > 0) {
      await wire.ask('ReadCredit', { bytes: frames.length })
    }
  }
  await wire.close()

  return blocks
}

/** Encodes a frame with one block. Its chain fields are zero: the master fills them in. */
function frameOf (data) {
  const salt = randomBytes(saltBytesOf(data.length))
  const frame = Buffer.alloc(Math.ceil((FRAME_HEADER_BYTES + 4 + salt.length + data.length) / 8) * 8)
  frame.write('CTN2', 0)
  frame.writeUInt8(1, 4) // data
  frame.writeUInt32LE(frame.length, 8)
  frame.writeUInt32LE(1, 12) // one block
  frame.writeUInt32LE(data.length, FRAME_HEADER_BYTES)
  salt.copy(frame, FRAME_HEADER_BYTES + 4)
  data.copy(frame, FRAME_HEADER_BYTES + 4 + salt.length)

  return frame
}

/** Each data block has a salt, which prevents guessing its data from its hash. Both together are at least 32 bytes. */
function saltBytesOf (dataBytes) {
  return Math.max(16, 32 - dataBytes)
}

/** Decodes the blocks of a frame without sequences, and computes their hashes. */
function* blocksOf (frame, prevHash) {
  const first = Number(frame.readBigUInt64LE(16))
  let at = FRAME_HEADER_BYTES
  for (let height = first; height < first + frame.readUInt32LE(12); height++) {
    const size = frame.readUInt32LE(at)
    const dataAt = at + 4 + (frame[4] === 1 ? saltBytesOf(size) : 0) // only data has a salt
    const end = dataAt + size
    const header = Buffer.alloc(BLOCK_HEADER_BYTES)
    createHash('sha256').update(frame.subarray(at + 4, end)).digest().copy(header, 0)
    frame.copy(header, 48, 24, 32) // time
    header.writeBigUInt64LE(BigInt(height), 56)
    header.writeUInt8(frame[4], 72)
    header.writeUInt32LE(size, 76)
    prevHash.copy(header, 80)
    const hash = createHash('sha256').update(header).digest()
    yield { height, data: frame.subarray(dataAt, end), hash }
    prevHash = hash
    at = end
  }
}

/** A stream of length-prefixed messages of one protocol. */
async function open (address, protocol) {
  const messages = await load(`${protocol}/${protocol}.proto`)
  const failures = await load('wire/failure.proto')
  const wire = lpStream(await libp2p.dialProtocol(multiaddr(address), `/catenary/${protocol}/1`), {
    maxDataLength: 4 * 1024 * 1024
  })
  const decode = (root, type, bytes) => {
    const message = root.lookupType(type)

    return message.toObject(message.decode(bytes), { longs: Number, bytes: Buffer, defaults: true })
  }

  return {
    ask: async (type, fields) => {
      const message = messages.lookupType(type)
      await wire.write(message.encode(message.create(fields)).finish())
    },
    answer: async type => {
      const answer = decode(messages, type, Buffer.from((await wire.read()).subarray()))
      if (answer.failure?.length > 0) {
        const { code, message } = decode(failures, 'Failure', answer.failure)
        throw new Error(`refused with ${code}: ${message}`)
      }

      return answer
    },
    close: async () => {
      await wire.unwrap().close()
    }
  }
}

async function load (path) {
  const root = new protobuf.Root()
  // imports are relative to the package's src/, except for protobuf's own files
  root.resolvePath = (_origin, file) =>
    fileURLToPath(import.meta.resolve(file.startsWith('google/') ? `protobufjs/${file}` : `catenary/src/${file}`))

  return root.load(`protocols/${path}`)
}
