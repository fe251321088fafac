import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'

const ENGINE = new URL('../../src/node/start/tune-collector.js', import.meta.url).href

/** Makes V8 start a full mark on its own, by allocating more external memory than it tolerates. */
const MARKED_ONCE = `
  import { setTimeout } from 'node:timers/promises'
  import { tuneCollector } from '${ENGINE}'
  tuneCollector()
  for (let piece = 0; piece < 4; piece++) {
    Buffer.allocUnsafeSlow(128 * 1024 * 1024)
    await setTimeout(1)
  }
`

describe('V8 in a process of Catenary', () => {
  it('lets the heap grow to three times what is live before it marks all of it', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--trace-gc',
      '--trace-gc-verbose',
      '--input-type=module',
      '--eval',
      MARKED_ONCE
    ])
    const factors = Array.from(stdout.matchAll(/\[HeapController\] factor ([\d.]+)/g), match => match[1])

    expect(factors).not.to.be.empty
    expect(new Set(factors)).to.deep.equal(new Set(['3.0']))
  })
})
