import { access } from 'node:fs/promises'
import { expect } from 'chai'
import { Fleet } from '../../scripts/bench/harness/fleet.js'
import { Report } from '../../scripts/bench/harness/report.js'
import type { RunningSubject, Subject } from '../../scripts/bench/peers/subject.js'

describe('what a benchmark has started', () => {
  it('is stopped, and its folder removed, even if it was still starting when the run ended', async () => {
    const started = Promise.withResolvers<RunningSubject>()
    const folder = Promise.withResolvers<string>()
    let isStopped = false
    const subject = {
      name: 'slow',
      copies: [1],
      missing: async () => undefined,
      start: async (_copies: number, data: string) => {
        folder.resolve(data)
        return await started.promise
      }
    } as unknown as Subject
    const fleet = new Fleet([subject], new Report({ json: false, print: () => {}, tell: () => {} }))
    const needed = fleet.need({ copies: 1, load: 'append', peers: true })
    const data = await folder.promise

    const stopped = fleet.stop()
    started.resolve({
      stop: async () => {
        isStopped = true
      }
    } as unknown as RunningSubject)
    await Promise.all([needed, stopped])

    expect(isStopped).to.equal(true)
    expect(await access(data).then(() => 'there', () => 'gone')).to.equal('gone')
  })
})
