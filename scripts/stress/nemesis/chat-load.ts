/**
 * Chats over HTTP, whose requests each go to a random node. A chat's owner creates it, writes some values as a
 * producer, and closes it with the last one. A guest writes to the same chat, as another producer, until it is closed.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { CheckedLoad } from './checked-load.js'
import { Dice } from './dice.js'
import { HttpAsker, postOf } from './http-asker.js'
import { RecordChecker } from './record-checker.js'
import type { Client } from '../../../src/api/surface.js'
import type { Envelope } from '../../../test/features/http-api/http-client.js'
import type { Answer } from './http-asker.js'
import type { Workload, WorkloadOptions } from './runners.js'

const STREAM = 'chats'
const SEGMENT_BYTES = 64 * 1024
const OWNERS = 2
/** the number of values that an owner writes to each chat */
const VALUES = 6
const LAST = ', the last'
const PAUSE_MS = 50
const READ_EVERY_MS = 500
/** No chat may expire, although two clocks can differ by 20 hours. A node whose clock is far ahead renews the TTL. */
const TTL_SECONDS = 24 * 3_600

export async function startChatLoad (client: Client, { httpApiServers, seed }: WorkloadOptions): Promise<Workload> {
  const asker = new HttpAsker(httpApiServers, new Dice(seed))
  const checker = new RecordChecker(STREAM)
  const load = new CheckedLoad([checker])
  const { ending, stopped: signal } = load

  /** Repeats a request until it gets an answer. */
  const insist = async (chat: string, expected: readonly number[], init?: RequestInit): Promise<Answer> => {
    for (;;) {
      await delay(PAUSE_MS, undefined, { signal })
      const answer = await asker.ask(`stream/${STREAM}/${chat}`, expected, init)
      if (answer != null) {
        return answer
      }
    }
  }

  /** Writes as a producer until the chat is closed, and returns the values that were acknowledged. */
  const produce = async (chat: string, role: 'owner' | 'guest'): Promise<string[]> => {
    const values: string[] = []
    for (let isClosed = false; !isClosed;) {
      const closes = role === 'owner' && values.length === VALUES - 1
      const value = `${chat} ${role} ${values.length}${closes ? LAST : ''}`
      const headers = { 'producer-id': role, 'producer-epoch': '0', 'producer-seq': `${values.length}` }
      const request = postOf(value, closes ? { ...headers, 'stream-closed': 'true' } : headers)
      checker.sent(`${chat} ${role}`, value)
      const answer = await insist(chat, role === 'owner' ? [200, 204] : [200, 204, 409], request)
      if (answer.status === 409) {
        checker.aborted(value)
      } else {
        checker.acknowledged(value)
        values.push(value)
      }
      if (answer.status === 409 && !answer.isClosed) {
        load.fail(`${value} was refused, although its chat is open: ${answer.text}`)
      }
      isClosed = closes || answer.status === 409
    }

    return values
  }

  const converse = async (owner: number): Promise<void> => {
    for (let number = 0; !ending.aborted; number++) {
      const chat = `chat-${owner}-${number}`
      const headers = { 'content-type': 'application/json', 'stream-ttl': `${TTL_SECONDS}` }
      await insist(chat, [200, 201], { method: 'PUT', headers })
      const written = await Promise.all([produce(chat, 'owner'), produce(chat, 'guest')])
      const { text, isClosed } = await insist(chat, [200])
      const read = JSON.parse(text) as string[]
      const byRole = ['owner', 'guest'].flatMap(role => read.filter(value => value.includes(role)))
      if (!isClosed || byRole.join() !== written.flat().join()) {
        load.fail(`${chat} was read as ${text}, but it is closed after ${JSON.stringify(written)}`)
      }
    }
  }

  /** Reads all records of the stream, including any that the path of a chat would hide. */
  const readAll = async (): Promise<void> => {
    const closed = new Set<string | null>()
    for (let offset = '-1'; !signal.aborted; await delay(READ_EVERY_MS)) {
      const answer = await asker.ask(`records/${STREAM}?offset=${offset}`, [200])
      const records = JSON.parse(answer?.text ?? '[]') as Envelope[]
      for (const { height, key, json } of records.filter(({ json }) => json != null)) {
        const value = json as string
        checker.read(height, value)
        if (closed.has(key)) {
          load.fail(`${value} follows the close of its chat, at height ${height}`)
        }
        if (value.endsWith(LAST)) {
          closed.add(key)
        }
      }
      offset = answer?.offset ?? offset
    }
  }

  await client.createStream(STREAM, { keyIndex: true, segmentBytes: SEGMENT_BYTES })
  for (let owner = 1; owner <= OWNERS; owner++) {
    load.addWriter(converse(owner))
  }
  load.add(readAll())

  return load
}
