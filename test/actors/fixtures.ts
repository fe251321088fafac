import type { Logger } from '../../src/base/log.js'
import type { ShardPeers } from '../../src/actors/ports.js'

/** A logger that records its lines. */
export function memoryLog (): Logger & { readonly lines: string[] } {
  const lines: string[] = []
  const say = (format: string, ...args: unknown[]): void => {
    lines.push([format, ...args.map(String)].join(' '))
  }

  return Object.assign(say, { lines, error: say, trace: say })
}

/** Other nodes that are all away. */
export const noPeers: ShardPeers = {
  send: () => false,
  isUp: () => false,
  incarnationOf: () => undefined,
  members: () => [],
  membersAsOf: () => 0,
  attest: async () => {
    throw new Error('away')
  },
  room: async () => {
    throw new Error('away')
  },
  open: async () => {
    throw new Error('away')
  },
  reserve: async () => {
    throw new Error('away')
  },
  release: async () => {},
  seals: async () => {
    throw new Error('away')
  },
  lookup: async () => {
    throw new Error('away')
  },
  async *copy () {
    throw new Error('away')
  }
}
