import { execFile } from 'node:child_process'
import { format, promisify } from 'node:util'
import { expect } from 'chai'
import { SystemLimitWatch } from '../../src/node/components/system-limits.js'
import { memoryLog } from '../actors/fixtures.js'
import { ManualClock } from '../manual-clock.js'
import { needs } from '../needs.js'
import type { Reading } from '../../src/base/meter.js'
import type { LimitUsage } from '../../src/node/components/system-limits.js'

const MODULE = new URL('../../src/node/components/system-limits.js', import.meta.url).href

/** Lets each check find the next of these results for a limit of 100 maps. Returns the warnings and the metric. */
async function watch (results: Array<number | Error>): Promise<{ warnings: string[], metric: Reading }> {
  const clock = new ManualClock()
  const warnings: string[] = []
  const log = Object.assign(memoryLog(), { warn: (...args: unknown[]) => warnings.push(format(...args)) })
  let readMetric = (): Reading => NaN
  const gauge = (_name: string, _help: string, read: () => Reading): void => {
    readMetric = read
  }
  const read = async (): Promise<LimitUsage> => {
    const result = results.shift()!
    if (result instanceof Error) {
      throw result
    }
    return { used: result, max: 100 }
  }
  const limit = { name: 'maps', unit: 'maps', remedy: 'Raise it', read }
  const job = new SystemLimitWatch({ clock, log, meter: { gauge } }, [limit])
  job.start()
  while (results.length > 0) {
    await clock.advance(30_000)
  }
  await job.stop()

  return { warnings, metric: readMetric() }
}

describe("the watch over the system's limits", () => {
  it('warns once above 80 % of a limit, and again after the usage was below 70 %', async () => {
    expect(await watch([10, 80, 81, 95, 70, 85, 69, 90])).to.deep.equal({
      warnings: [
        'this node uses 81 of at most 100 maps, and requests will fail at that limit. Raise it',
        'this node is no longer near a limit: it uses 69 of at most 100 maps',
        'this node uses 90 of at most 100 maps, and requests will fail at that limit. Raise it'
      ],
      metric: new Map([['maps', 0.9]])
    })
  })

  it('warns if no descriptor is left for the check itself', async () => {
    const { warnings, metric } = await watch([Object.assign(new Error('too many open files'), { code: 'EMFILE' })])

    expect(metric).to.deep.equal(new Map([['files', 1]]))
    expect(warnings.map(line => line.split(',')[0])).to.deep.equal(['this node uses all of its file descriptors'])
  })

  it("reports nothing about a limit that it can't read", async () => {
    expect(await watch([new Error('permission denied')])).to.deep.equal({ warnings: [], metric: new Map() })
  })

  it("reads a real process's limits", async function () {
    needs(this, '/proc')
    const script = `
      import { openSync } from 'node:fs'
      import { limitsOfPlatform } from '${MODULE}'
      const [files, ...others] = limitsOfPlatform()
      const before = await files.read()
      Array.from({ length: 50 }, () => openSync('/dev/null'))
      const after = await files.read()
      const usages = await Promise.all(others.map(limit => limit.read()))
      console.log(after.used - before.used, after.max, ...usages.map(({ used, max }) => used > 0 && used < max))`
    const command = 'ulimit -n 200 && exec "$0" --input-type=module -e "$1"'
    const { stdout } = await promisify(execFile)('sh', ['-c', command, process.execPath, script], { env: {} })

    expect(stdout).to.equal('50 200 true true\n')
  })
})
