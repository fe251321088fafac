/**
 * Clients of the HTTP API, which send each request to a random node. Writers repeat their requests with an
 * `Idempotency-Key` or as producers, and others compete with `If-Match`. A reader gives each record to the checker.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { CheckedLoad } from './checked-load.js'
import { Dice } from './dice.js'
import { RecordChecker } from './record-checker.js'
import type { Client } from '../../../src/api/surface.js'
import type { Envelope } from '../../../test/features/http-api/http-client.js'
import type { Workload, WorkloadOptions } from './runners.js'

const REPEATED = 'web'
const CONDITIONAL = 'web-versions'
const SEGMENT_BYTES = 64 * 1024
const PAUSE_MS = 100
const READ_EVERY_MS = 500
/** It is shorter than many faults, so that a repeat can overtake a request which a node still holds. */
const TIMEOUT_MS = 3_000
/** the statuses after which a request may be repeated */
const TRANSIENT = [408, 429, 503]

type RequestHeaders = Record<string, string>

interface Answer {
  readonly status: number
  readonly offset: string
  readonly text: string
}

export async function startHttpLoad (client: Client, { httpApiServers, seed }: WorkloadOptions): Promise<Workload> {
  const dice = new Dice(seed)
  const repeated = new RecordChecker(REPEATED)
  const conditional = new RecordChecker(CONDITIONAL)
  const load = new CheckedLoad([repeated, conditional])
  const { ending, stopped: signal } = load

  /** Returns undefined if the outcome is unknown. @throws if the status is neither expected nor transient */
  const ask = async (path: string, expected: readonly number[], init?: RequestInit): Promise<Answer | undefined> => {
    const answer = await fetchAnswer(`http://${dice.pick(httpApiServers)}/v1/${path}`, init)
    if (answer == null || TRANSIENT.includes(answer.status)) {
      return undefined
    }
    if (!expected.includes(answer.status)) {
      throw new Error(`${init?.method ?? 'GET'} ${path} has the status ${answer.status}: ${answer.text}`)
    }

    return answer
  }

  const writeRepeating = async (name: string, headersOf: (number: number) => RequestHeaders): Promise<void> => {
    for (let number = 0; !ending.aborted; number++) {
      const value = `${name}/${number}`
      repeated.sent(name, value)
      do {
        await delay(PAUSE_MS, undefined, { signal })
      } while (await ask(`stream/${REPEATED}`, [200, 204], postOf(value, headersOf(number))) == null)
      repeated.acknowledged(value)
    }
  }

  /** Each value ends with the value that must come right before it. */
  const writeConditionally = async (name: string): Promise<void> => {
    for (let number = 0; !ending.aborted; number++) {
      await delay(PAUSE_MS)
      const last = await ask(`stream/${CONDITIONAL}?last=1`, [200])
      if (last == null) {
        continue
      }
      const [previous = ''] = JSON.parse(last.text) as string[]
      const value = `${name}/${number} ${nameOf(previous)}`
      conditional.sent(name, value)
      const answer = await ask(`stream/${CONDITIONAL}`, [204, 412], postOf(value, { 'if-match': `"${last.offset}"` }))
      if (answer?.status === 204) {
        conditional.acknowledged(value)
      } else if (answer?.status === 412) {
        conditional.aborted(value)
      }
    }
  }

  const read = async (stream: string, onValue: (height: number, value: string) => void): Promise<void> => {
    for (let offset = '-1'; !signal.aborted; await delay(READ_EVERY_MS)) {
      const answer = await ask(`records/${stream}?offset=${offset}`, [200])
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
    const producer = { 'producer-id': `producer-${index}`, 'producer-epoch': '0' }
    load.addWriter(writeRepeating(`keyed-${index}`, number => ({ 'idempotency-key': `${index}-${number}` })))
    load.addWriter(writeRepeating(`producer-${index}`, number => ({ ...producer, 'producer-seq': `${number}` })))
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

function postOf (value: string, headers: RequestHeaders): RequestInit {
  return { method: 'POST', body: JSON.stringify(value), headers: { 'content-type': 'application/json', ...headers } }
}

/** Returns undefined if no whole response has arrived in time. */
async function fetchAnswer (url: string, init?: RequestInit): Promise<Answer | undefined> {
  try {
    const response = await fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) })
    const text = await response.text()

    return { status: response.status, offset: response.headers.get('stream-next-offset') ?? '', text }
  } catch {
    return undefined
  }
}
