import type { Dice } from './dice.js'

/** It is shorter than many faults, so that a repeat can overtake a request which a node still holds. */
const TIMEOUT_MS = 3_000
/** the statuses after which a request may be repeated */
const TRANSIENT = [408, 429, 503]

export type RequestHeaders = Record<string, string>

export interface Answer {
  readonly status: number
  readonly offset: string
  readonly isClosed: boolean
  readonly text: string
}

/** Sends each request to the HTTP API of a random node. */
export class HttpAsker {
  readonly #servers: readonly string[]
  readonly #dice: Dice

  constructor (servers: readonly string[], dice: Dice) {
    this.#servers = servers
    this.#dice = dice
  }

  /** Returns undefined if the outcome is unknown. @throws if the status is neither expected nor transient */
  async ask (path: string, expected: readonly number[], init?: RequestInit): Promise<Answer | undefined> {
    const answer = await fetchAnswer(`http://${this.#dice.pick(this.#servers)}/v1/${path}`, init)
    if (answer == null || TRANSIENT.includes(answer.status)) {
      return undefined
    }
    if (!expected.includes(answer.status)) {
      throw new Error(`${init?.method ?? 'GET'} ${path} has the status ${answer.status}: ${answer.text}`)
    }

    return answer
  }
}

export function postOf (value: string, headers: RequestHeaders): RequestInit {
  return { method: 'POST', body: JSON.stringify(value), headers: { 'content-type': 'application/json', ...headers } }
}

/** Returns undefined if no whole response has arrived in time. */
async function fetchAnswer (url: string, init?: RequestInit): Promise<Answer | undefined> {
  try {
    const response = await fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) })
    const { status, headers } = response
    const text = await response.text()

    return { status, offset: headers.get('stream-next-offset') ?? '', isClosed: headers.has('stream-closed'), text }
  } catch {
    return undefined
  }
}
