/**
 * Clients of the HTTP API, which send each request to a random node. Writers repeat their requests with an
 * `Idempotency-Key`, and others compete with `If-Match`. A reader gives each record to the checker.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { CheckedLoad } from './checked-load.js'
import { Dice } from './dice.js'
import { HttpAsker, postOf } from './http-asker.js'
import { RecordChecker } from './record-checker.js'
import type { Client } from '../../../src/api/surface.js'
import type { Envelope } from '../../../test/features/http-api/http-client.js'
import type { Workload, WorkloadOptions } from './runners.js'

const REPEATED = 'web'
const CONDITIONAL = 'web-versions'
const SEGMENT_BYTES = 64 * 1024
const PAUSE_MS = 100
const READ_EVERY_MS = 500

export async function startHttpLoad (client: Client, { httpApiServers, seed }: WorkloadOptions): Promise<Workload> {
  const asker = new HttpAsker(httpApiServers, new Dice(seed))
  const repeated = new RecordChecker(REPEATED)
  const conditional = new RecordChecker(CONDITIONAL)
  const load = new CheckedLoad([repeated, conditional])
  const { ending, stopped: signal } = load

  const writeRepeating = async (name: string): Promise<void> => {
    for (let number = 0; !ending.aborted; number++) {
      const value = `${name}/${number}`
      repeated.sent(name, value)
      do {
        await delay(PAUSE_MS, undefined, { signal })
      } while (await asker.ask(`stream/${REPEATED}`, [204], postOf(value, { 'idempotency-key': value })) == null)
      repeated.acknowledged(value)
    }
  }

  /** Each value ends with the value that must come right before it. */
  const writeConditionally = async (name: string): Promise<void> => {
    for (let number = 0; !ending.aborted; number++) {
      await delay(PAUSE_MS)
      const last = await asker.ask(`stream/${CONDITIONAL}?last=1`, [200])
      if (last == null) {
        continue
      }
      const [previous = ''] = JSON.parse(last.text) as string[]
      const value = `${name}/${number} ${nameOf(previous)}`
      conditional.sent(name, value)
      const answer = await asker.ask(
        `stream/${CONDITIONAL}`,
        [204, 412],
        postOf(value, { 'if-match': `"${last.offset}"` })
      )
      if (answer?.status === 204) {
        conditional.acknowledged(value)
      } else if (answer?.status === 412) {
        conditional.aborted(value)
      }
    }
  }

  const read = async (stream: string, onValue: (height: number, value: string) => void): Promise<void> => {
    for (let offset = '-1'; !signal.aborted; await delay(READ_EVERY_MS)) {
      const answer = await asker.ask(`records/${stream}?offset=${offset}`, [200])
      if (answer != null) {
        for (const { height, json } of JSON.parse(answer.text) as Envelope[]) {
          onValue(height, json as string)
        }
        offset = answer.offset
      }
    }
  }

  for (const name of [REPEATED, CONDITIONAL]) {
    await client.createStream(name, { content: 'records', segmentBytes: SEGMENT_BYTES })
  }
  for (const index of [1, 2]) {
    load.addWriter(writeRepeating(`keyed-${index}`))
    load.addWriter(writeConditionally(`conditional-${index}`))
  }
  load.add(read(REPEATED, (height, value) => {
    repeated.read(height, value)
  }))
  let previous = ''
  load.add(read(CONDITIONAL, (height, value) => {
    conditional.read(height, value)
    if (value !== `${nameOf(value)} ${previous}`) {
      load.fail(`${CONDITIONAL}: ${value} was written despite its If-Match, because it follows ${previous}`)
    }
    previous = nameOf(value)
  }))

  return load
}

function nameOf (value: string): string {
  return value.split(' ')[0]!
}
