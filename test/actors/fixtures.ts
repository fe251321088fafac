import type { Logger } from '../../src/base/log.js'
import type { ShardPeers } from '../../src/actors/ports.js'

/** A logger that records its lines, and its errors once more. */
export function memoryLog (): Logger & { readonly lines: string[], readonly errors: string[] } {
  const lines: string[] = []
  const errors: string[] = []
  const say = (format: string, ...args: unknown[]): void => {
    lines.push([format, ...args.map(String)].join(' '))
  }
  const error = (format: string, ...args: unknown[]): void => {
    say(format, ...args)
    errors.push(lines.at(-1)!)
  }

  return Object.assign(say, { lines, errors, error, warn: say, trace: say })
}

/** Other nodes that are all away. */
export const noPeers: ShardPeers = {
  send: () => false,
  isUp: () => false,
  incarnationOf: () => undefined,
  cells: () => [],
  membersAsOf: () => 0,
  attest: async () => {
    throw new Error('away')
  },
  vote: async () => {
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
