/**
 * What a member reports that lies about epochs, rounds, leases, ages and times, though not about votes, hashes and
 * blocks: in each message some numbers that others may keep are as high as it pleases.
 */
import { MessageDecoder } from '../../../src/protocols/wire/message-decoder.js'
import { DIRECTORY } from '../../../src/protocols/directory/calls.js'
import { DirectoryResult } from '../../../src/protocols/directory/directory.pb.js'
import { REPLICATE_BYTES_MAX, REPLICATE_PROTOCOL } from '../../../src/protocols/replicate/codec.js'
import { ReplicateMessage } from '../../../src/protocols/replicate/replicate.pb.js'
import { RESERVE } from '../../../src/protocols/reserve/calls.js'
import { ReserveCall, ReserveResult } from '../../../src/protocols/reserve/reserve.pb.js'
import { CatenaryError } from '../../../src/base/errors.js'
import { readTailRecord, signTailRecord } from '../../../src/directory/tail-record.js'
import { random } from '../../../src/replication/random.js'
import { signerOf } from './keys.js'
import type { Message } from '../../../src/base/protobuf.js'
import type { Random } from '../../../src/replication/random.js'

/** part of the numbers that are false */
const SHARE = 0.2
/** least that is added: what is nearly right would be a lie about a vote */
const LEAST = 1000

/** Replaces outgoing messages: whole messages of a protocol. */
export function falsified (protocol: string, data: Buffer, generator: Random): Buffer {
  const change = CHANGES[protocol]
  if (change == null) {
    return data
  }

  const lie = (value: number): number => falseNumber(value, generator)
  const messages: Buffer[] = []
  const decoder = new MessageDecoder(REPLICATE_BYTES_MAX)
  decoder.feed(data, message => {
    const told = change(message, lie)
    messages.push(prefixOf(told.length), Buffer.from(told))
  })

  return decoder.idle ? Buffer.concat(messages) : data
}

/** A record of a tail that its master signs, with a later segment, epoch or time. */
export async function falsifiedTail (record: Uint8Array, generator: Random): Promise<Uint8Array> {
  const tail = readTailRecord(record)

  return await signTailRecord({
    ...tail,
    number: falseNumber(tail.number, generator),
    epoch: falseNumber(tail.epoch, generator),
    issuedAt: falseNumber(tail.issuedAt, generator)
  }, signerOf(tail.master))
}

function falseNumber (value: number, generator: Random): number {
  if (random(generator) >= SHARE) {
    return value
  }
  const most = random(generator) < 0.5 ? Number.MAX_SAFE_INTEGER : value + 2 ** (10 + 43 * random(generator))

  return Math.min(Number.MAX_SAFE_INTEGER, Math.max(value + LEAST, Math.floor(most)))
}

/** Returns undefined for another message: the ids of requests and responses have different lengths or positions. */
function decodedAs<T> (codec: Message<T>, message: Uint8Array): T | undefined {
  try {
    return codec.decode(message)
  } catch (err) {
    if (err instanceof CatenaryError) {
      return undefined
    }
    throw err
  }
}

type Lie = (value: number) => number

const CHANGES: Readonly<Record<string, (message: Uint8Array, lie: Lie) => Uint8Array>> = {
  [REPLICATE_PROTOCOL]: (message, lie) => {
    const pb = ReplicateMessage.decode(message)
    const { append, appendAnswer, preVote, vote, preVoteAnswer, voteAnswer, stepDown, heartbeat } = pb
    if (append != null) {
      Object.assign(append, { round: lie(append.round) })
    } else if (heartbeat != null) {
      Object.assign(heartbeat, { age: lie(heartbeat.age) })
    } else if (appendAnswer != null) {
      const epoch = lie(appendAnswer.epoch)
      Object.assign(appendAnswer, {
        epoch,
        adopted: appendAnswer.adopted && epoch === appendAnswer.epoch,
        round: lie(appendAnswer.round)
      })
    }
    for (const told of [
      preVote,
      vote,
      stepDown,
      preVoteAnswer?.granted === false ? preVoteAnswer : undefined,
      voteAnswer?.granted === false ? voteAnswer : undefined
    ]) {
      if (told != null) {
        Object.assign(told, { epoch: lie(told.epoch) })
      }
    }
    return ReplicateMessage.encode(pb)
  },
  [RESERVE.protocol]: (message, lie) => {
    const result = decodedAs(ReserveResult, message)
    const room = result == null
      ? undefined
      : 'reserve' in result
      ? result.reserve
      : 'room' in result
      ? result.room
      : undefined
    if (result != null && room != null) {
      Object.assign(room, { clockMs: lie(room.clockMs), roomBytes: lie(room.roomBytes) })
      return ReserveResult.encode(result)
    }
    const call = decodedAs(ReserveCall, message)
    if (call == null || !('reserve' in call)) {
      return message
    }
    const { leaseMs, keptFrom = 0 } = call.reserve
    return ReserveCall.encode({ reserve: { ...call.reserve, leaseMs: lie(leaseMs), keptFrom: lie(keptFrom) } })
  },
  [DIRECTORY.protocol]: (message, lie) => {
    const result = decodedAs(DirectoryResult, message)
    if (result == null || !('lookup' in result)) {
      return message
    }
    const { epoch, membersAsOf = 0 } = result.lookup
    return DirectoryResult.encode({ lookup: { ...result.lookup, epoch: lie(epoch), membersAsOf: lie(membersAsOf) } })
  }
}

export function prefixOf (length: number): Buffer {
  const bytes: number[] = []
  let left = length
  for (; left >= 0x80; left >>>= 7) {
    bytes.push((left & 0x7f) | 0x80)
  }

  return Buffer.from([...bytes, left])
}
