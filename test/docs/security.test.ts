import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import * as existence from '../../src/directory/stream-existence-cache.js'
import * as append from '../../src/protocols/append/handler.js'
import * as gate from '../../src/protocols/wire/gate.js'
import * as incomplete from '../../src/protocols/wire/incomplete-messages.js'
import * as piped from '../../src/protocols/wire/streaming-rpc.js'
import * as door from '../../src/transport/connection-guard.js'

const PAGE = readFileSync(new URL('../../../docs/internals/defenses.md', import.meta.url), 'utf8')
const MIB = 2 ** 20

describe('docs/internals/defenses.md', () => {
  it('has every budget with its figure', () => {
    const known = { ...existence, ...append, ...gate, ...incomplete, ...piped, ...door } as Record<string, unknown>
    const limits = Object.entries(known).filter((entry): entry is [string, number] =>
      typeof entry[1] === 'number' && !/^(FIRST_MESSAGE_TIMEOUT_MS|STREAMS_BURST)$/.test(entry[0])
    )
    expect(limits).to.have.length.above(15)

    for (const [name, limit] of limits) {
      const row = PAGE.split('\n').find(line => line.startsWith('|') && line.split('|')[1]!.includes(`\`${name}\``))
      expect(row, name).to.not.equal(undefined)
      const figure = name.endsWith('_MS')
        ? `${limit / 1000} s`
        : name.includes('BYTES')
        ? `${limit / MIB} MiB`
        : limit.toLocaleString('en-US')
      expect(row!.split('|')[2], name).to.match(new RegExp(`\\b${figure}\\b`))
    }
  })
})
