/** Load for a server of the Durable Streams protocol. */
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type { Socket } from 'node:net'

/** a record of 100 bytes */
export const RECORD = JSON.stringify({ text: 'x'.repeat(89) })
const READERS = 1_000
const RECORDS_PER_SECOND = 10
/** The reference server closes a connection that was idle for 5 s, so the client closes it sooner. */
const IDLE_MS = 2_000

export class HttpLoad {
  readonly port: number
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_MS })

  constructor (url: string) {
    this.port = Number(new URL(url).port)
  }

  async append (stream: string): Promise<void> {
    await this.send('POST', stream, RECORD)
  }

  /** Sends a request, and drops the body of its response. */
  async send (method: string, stream: string, body?: string): Promise<void> {
    const target = { host: '127.0.0.1', port: this.port, path: `/v1/stream/${stream}`, agent: this.#agent }
    await new Promise<void>((resolve, reject) => {
      request({ ...target, method, headers: { 'content-type': 'application/json' } }, response => {
        if (response.statusCode! >= 300) {
          reject(new Error(`${method} of ${stream} has the status ${response.statusCode}`))
        }
        response.on('error', reject).on('end', resolve).resume()
      }).on('error', reject).end(body)
    })
  }

  close (): void {
    this.#agent.destroy()
  }
}

/** Repeats a call in several loops for some seconds. */
export async function repeat (
  loops: number,
  seconds: number,
  call: (loop: number) => Promise<unknown>
): Promise<{ readonly perSecond: number, readonly durationsMs: number[] }> {
  const durationsMs: number[] = []
  const beganMs = performance.now()
  await Promise.all(Array.from({ length: loops }, async (_, loop) => {
    while (performance.now() - beganMs < 1000 * seconds) {
      const calledMs = performance.now()
      await call(loop)
      durationsMs.push(performance.now() - calledMs)
    }
  }))

  return { perSecond: 1000 * durationsMs.length / (performance.now() - beganMs), durationsMs }
}

/** Returns the time from the start of each append to the arrival of its event at each of 1,000 readers. */
export async function fanOutDelaysMs (load: HttpLoad, stream: string, seconds: number): Promise<number[]> {
  const delaysMs: number[] = []
  const readers: Socket[] = []
  try {
    while (readers.length < READERS) {
      const reader = connect(load.port, '127.0.0.1').setEncoding('latin1')
      readers.push(reader)
      reader.write(`GET /v1/stream/${stream}?offset=now&live=sse HTTP/1.1\r\nHost: localhost\r\n\r\n`)
      await once(reader, 'data')
      reader.on('data', (events: string) => {
        for (const [, sentMs] of events.matchAll(/"sentMs":([\d.]+)/g)) {
          delaysMs.push(performance.now() - Number(sentMs))
        }
      })
    }
    const count = Math.ceil(seconds * RECORDS_PER_SECOND)
    for (let sent = 0; sent < count; sent++) {
      const body = JSON.stringify({ sentMs: performance.now(), text: 'x'.repeat(60) })
      await Promise.all([load.send('POST', stream, body), delay(1000 / RECORDS_PER_SECOND)])
    }
    await delay(1000)
    if (delaysMs.length !== count * READERS) {
      throw new Error(`The readers have got ${delaysMs.length} of ${count * READERS} events`)
    }
  } finally {
    readers.forEach(reader => reader.destroy())
  }

  return delaysMs
}
