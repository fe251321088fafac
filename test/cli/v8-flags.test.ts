import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'

const ENGINE = new URL('../../src/cli/v8-flags.js', import.meta.url).href

/** Makes V8 start a full mark on its own, by allocating more external memory than it tolerates. */
const MARKED_ONCE = `
  import { setTimeout } from 'node:timers/promises'
  import { raiseHeapLimit } from '${ENGINE}'
  raiseHeapLimit()
  for (let piece = 0; piece < 4; piece++) {
    Buffer.allocUnsafeSlow(128 * 1024 * 1024)
    await setTimeout(1)
  }
`

/** Prints how often a function is called until it is optimized. */
const CALLS = `
  import { optimizeSoon } from '${ENGINE}'
  const times = { running: 0, waiting: 0 }
  let look = () => {}
  const clock = { nowMs: () => 0, every: (_, call) => { look = call } }
  if (process.argv.includes('soon')) optimizeSoon(clock, () => ({ ...times }))
  times.running += 100
  look()
  if (process.argv.includes('starved')) times.waiting += 100
  look()
  const some = new Function('x', 'let sum = 0; sum += x; sum ^= x; sum += x * 2; return sum')
  let calls = 0
  while ((%GetOptimizationStatus(some) & 16) === 0 && calls < 1e7) some(calls++)
  console.log(calls)
`

describe('V8 in a process of Catenary', () => {
  it('optimizes no later than by default, and sooner in Node.js 20 unless the process lacks cores', async () => {
    const [soon, starved, byItself] = await Promise.all([['soon'], ['soon', 'starved'], []].map(async args => {
      const { stdout, stderr } = await promisify(execFile)(process.execPath, [
        '--allow-natives-syntax',
        '--no-concurrent-recompilation',
        '--input-type=module',
        '--eval',
        CALLS,
        '--',
        ...args
      ])
      expect(stderr).to.equal('')
      return Number(stdout)
    }))

    expect(soon).to.be.above(0)
    expect(starved).to.equal(byItself)
    if (process.versions.node.startsWith('20.')) {
      expect(soon).to.be.below(byItself!)
    } else {
      expect(soon).to.equal(byItself)
    }
  })

  it('lets the heap grow to three times what is live before it marks all of it', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--trace-gc',
      '--trace-gc-verbose',
      '--input-type=module',
      '--eval',
      MARKED_ONCE
    ])
    const named = (pattern: RegExp): Array<string | undefined> => [...stdout.matchAll(pattern)].map(match => match[1])
    const limits = named(/\[HeapController\] Limit: .* \(([\d.]+)\)/g)
    // Node.js 24 and later say it in a line before
    const factors = limits.length > 0 ? limits : named(/\[HeapController\] factor ([\d.]+)/g)

    expect(factors).not.to.be.empty
    expect(new Set(factors)).to.deep.equal(new Set(['3.0']))
  })
})
