import { SELF } from '../harness/figure.js'
import { inRounds, LATENCY_WARM_UP_SECONDS } from '../harness/rounds.js'
import { percentile } from '../harness/statistics.js'
import { warmUpSingleAppends } from '../harness/warm-up.js'
import { syncTimes } from '../limits/disk.js'
import { measureRoundTrips } from '../limits/stream.js'
import type { BenchCase } from '../harness/case.js'

const SIZE = 100
const COPIES = 3
const SETTING = '3 copies, quorum, sync, 1 in flight, 100 B'
/** a small write: a frame of one record is smaller than a block of the disk */
const SYNC_BYTES = 4096
const REFERENCE = 'one fsync and one round trip of a libp2p stream'

export const latency: BenchCase = {
  name: 'latency',
  summary: 'how long one record takes to be acknowledged, with nothing else in flight',

  async run ({ quick, runs, seconds, report, fleet }) {
    const members = await fleet.need({ copies: COPIES, load: 'oneInFlight', peers: true })
    if (!quick) {
      await warmUpSingleAppends(members, SIZE)
    }
    const subjects = await Promise.all(members.map(async member => member.makeTopic({ copies: COPIES })))
    const results = await inRounds(subjects, {
      runs,
      seconds: seconds / 2,
      warmUpSeconds: quick ? undefined : LATENCY_WARM_UP_SECONDS
    }, async ({ client, topic }, seconds) => client.run('oneInFlight', { topic, size: SIZE, ack: 'quorum', seconds }))

    const roundTrips = await measureRoundTrips(runs)
    const limits: number[][] = []
    for (const times of roundTrips) {
      limits.push((await syncTimes(SYNC_BYTES)).map((ms, index) => ms + times[index % times.length]!))
    }

    for (const [unit, of, goal] of [['ms, p50', 0.5, 2.5], ['ms, p99', 0.99, 5], ['ms, max', 1, Infinity]] as const) {
      report.add({
        case: 'latency',
        setting: SETTING,
        subject: REFERENCE,
        unit,
        runs: limits.map(times => percentile(times, of)),
        isReference: true
      })
      for (const [index, { name }] of members.entries()) {
        const goals = name === SELF && goal < Infinity ? [{ atMost: goal, of: { subject: REFERENCE } }] : []
        report.add({
          case: 'latency',
          setting: SETTING,
          subject: name,
          unit,
          runs: results[index]!.map(times => percentile(times, of)),
          goals
        })
      }
    }
  }
}
