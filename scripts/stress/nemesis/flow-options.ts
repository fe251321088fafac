import type { StreamRecord } from '../../../src/api/surface.js'

export interface FlowOptions {
  readonly cluster: string
  readonly peers: readonly string[]
  /** each block that is handled is noted there */
  readonly file: string
  /** the stream that a pipeline of the same name writes; undefined: it runs none */
  readonly pipeline?: string
}

export const FLOW_SOURCE = 'jobs'
export const FLOW_GROUP = {
  name: 'workers',
  options: { from: 'start', order: 'key', sessionTimeoutMs: 5_000 }
} as const
export const FLOW_PIPELINES = ['jobs-most', 'jobs-few', 'jobs-all'] as const

/** What a pipeline makes of a job: something else of each, or nothing. */
export function mapOf (pipeline: string): (block: StreamRecord) => string | undefined {
  const isKept = { 'jobs-most': (n: number) => n % 4 !== 3, 'jobs-few': (n: number) => n % 100 === 0 }[pipeline] ??
    (() => true)

  return block => {
    const n = Number(Buffer.from(block.parts().value!).toString())
    return isKept(n) ? `${pipeline} of ${n}` : undefined
  }
}
