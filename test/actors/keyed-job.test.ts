import { expect } from 'chai'
import { KeyedJob } from '../../src/actors/runtime/keyed-job.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { KeyedJobSchedule, WorkOutcome } from '../../src/actors/runtime/keyed-job.js'

/** A job whose work the test ends. */
class Work extends KeyedJob<string> {
  keys = ['a', 'b', 'c']
  begun = ''
  readonly ends = new Map<string, PromiseWithResolvers<WorkOutcome>>()

  protected due (): string[] {
    return this.keys
  }

  protected async work (key: string, signal: AbortSignal): Promise<WorkOutcome> {
    const end = Promise.withResolvers<WorkOutcome>()
    this.begun += key
    this.ends.set(key, end)
    signal.addEventListener('abort', () => end.reject(new Error('stopped')))

    return await end.promise
  }

  protected describe (key: string): string {
    return `do ${key}`
  }

  protected override pauseMaxMs (err: unknown): number | undefined {
    return err instanceof RangeError ? 100 : undefined
  }
}

describe('a job with work for each key', () => {
  let clock: ManualClock
  let log: ReturnType<typeof memoryLog>
  let job: Work

  function start (schedule: Partial<KeyedJobSchedule>, keys?: string[]): void {
    clock = new ManualClock()
    log = memoryLog()
    job = new Work('work', { everyMs: 100, retry: { firstMs: 200, maxMs: 800 }, ...schedule }, { clock, log })
    job.keys = keys ?? job.keys
    job.start()
  }

  async function end (key: string, outcome: WorkOutcome | Error): Promise<void> {
    const { resolve, reject } = job.ends.get(key)!
    outcome instanceof Error ? reject(outcome) : resolve(outcome)
    await clock.advance(0)
  }

  /** Ends the only key's work, and returns the time until it begins again. */
  async function pauseAfter (outcome: WorkOutcome | Error): Promise<number> {
    const [before, startMs] = [job.begun, clock.nowMs()]
    await end('a', outcome)
    while (job.begun === before) {
      await clock.advance(100)
    }

    return clock.nowMs() - startMs
  }

  afterEach(async () => {
    await job.stop()
  })

  it('limits the keys in progress, never begins one twice, and begins the next when one ends', async () => {
    start({ concurrency: 2 })
    await clock.advance(500)
    expect(job.begun).to.equal('ab')
    await end('b', 'done')
    expect(job.begun).to.equal('abc')
  })

  for (const [isPrioritized, begun] of [[false, 'abca'], [true, 'aaaa']] as const) {
    it(isPrioritized ? 'begins prioritized keys in their order' : 'lets keys that stay due take turns', async () => {
      start({ concurrency: 1, isPrioritized })
      for (let turn = 0; turn < 3; turn++) {
        await end(job.begun.at(-1)!, 'more')
      }
      expect(job.begun).to.equal(begun)
    })
  }

  it('drops a waiting key that is no longer due', async () => {
    start({ concurrency: 1 })
    job.keys = ['c']
    job.wake()
    await end('a', 'done')
    expect(job.begun).to.equal('ac')
  })

  it('pauses a key for growing times until it succeeds, and logs only failures', async () => {
    start({}, ['a'])
    const pauses: number[] = []
    for (
      const outcome of [new Error('full'), 'unfinished', 'unfinished', 'unfinished', 'done', 'unfinished'] as const
    ) {
      pauses.push(await pauseAfter(outcome))
    }
    expect(pauses).to.deep.equal([200, 400, 800, 800, 100, 200])
    expect(log.lines).to.deep.equal(['could not %s, will retry: %e do a Error: full'])
    expect(await pauseAfter(new RangeError('soon'))).to.equal(100)
  })

  it('forgets the pauses of a key that has not been due for long', async () => {
    start({}, ['a'])
    job.keys = []
    await end('a', 'unfinished')
    await clock.advance(1_100)
    job.keys = ['a']
    job.wake()
    expect(await pauseAfter('unfinished')).to.equal(200)
  })

  it('begins and logs nothing once it stops', async () => {
    start({ concurrency: 1 })
    await job.stop()
    expect([job.begun, log.lines]).to.deep.equal(['a', []])
  })
})
