import { connect } from '../../../src/api/connect.js'
import { SELF } from '../harness/figure.js'
import type { StreamRecord } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'
import type { Member } from '../harness/member.js'

const COPIES = 3
const SIZE = 100
const RECORDS = 1_000_000
/** records that a pipeline filters out before it is restarted */
const FILTERED = 10_000_000
const WAIT_MS = 60_000

export const pipelines: BenchCase = {
  name: 'pipelines',
  summary: 'records copied by a pipeline, and by a concurrent writer and reader',

  async run ({ runs, report, fleet, isNamed }) {
    const [member] = await fleet.need({ copies: COPIES, load: 'pipe', peers: false })
    const { client, topic: from } = await member!.makeTopic({ copies: COPIES })
    let records = 0
    while (records < RECORDS) {
      records += (await client.run('append', { topic: from, size: SIZE, ack: 'quorum', seconds: 0.2 })).records
    }

    const [piped, apart]: [number[], number[]] = [[], []]
    const [writer, reader] = await member!.clients(2)
    for (let run = 0; run <= runs; run++) {
      const { topic: to } = await member!.makeTopic({ copies: COPIES })
      piped.push(records / await client.run('pipe', { from, to }))
      // how fast both could be that a pipeline is made of, where neither waits for the other
      const { topic } = await member!.makeTopic({ copies: COPIES })
      const [written, read] = await Promise.all([
        writer!.run('append', { topic, size: SIZE, ack: 'quorum', seconds: 1 }),
        reader!.run('read', { topic: from, records })
      ])
      apart.push(Math.min(written.records / written.seconds, records / read.seconds))
    }

    const apartSetting = `the slower of a concurrent writer and reader, ${SIZE} B`
    const common = { case: 'pipelines', subject: SELF, unit: 'records/s' }
    report.add(
      {
        ...common,
        setting: `copied, ${SIZE} B`,
        runs: piped.slice(1)
      },
      { ...common, setting: apartSetting, runs: apart.slice(1) }
    )
    if (isNamed) {
      const { topic } = await member!.makeTopic({ copies: COPIES })
      for (let filtered = 0; filtered < FILTERED;) {
        filtered += (await client.run('append', { topic, size: SIZE, ack: 'quorum', seconds: 1 })).records
      }
      report.add({
        ...common,
        setting: `restarted after ${FILTERED.toLocaleString('en')} that it left out`,
        unit: 'ms to its first block',
        runs: (await restarts(member!, topic, runs + 1)).slice(1)
      })
    }
  }
}

/** From the start of a pipeline to the first block that it writes, each time. */
async function restarts (member: Member, from: string, times: number): Promise<number[]> {
  const client = await connect(member.running.target)
  const source = await client.openStream(from)
  const target = await client.createStream(member.newTopic(), { content: 'bytes', replication: COPIES })
  const wanted = Buffer.from('wanted')
  const map = ({ data }: StreamRecord): Uint8Array | undefined => wanted.equals(data) ? data : undefined
  const { end } = await source.tail()
  const stopping = new AbortController()
  await source.pipe(target, {
    name: 'filter',
    map,
    signal: stopping.signal,
    onProgress: upTo => {
      Number(upTo) >= end && stopping.abort()
    }
  })

  const ms: number[] = []
  while (ms.length < times) {
    const { token } = await target.tail()
    await source.append(wanted)
    const stop = new AbortController()
    const startedMs = performance.now()
    const piping = source.pipe(target, { name: 'filter', map, signal: stop.signal })
    await target.longPoll({ after: token, waitMs: WAIT_MS })
    ms.push(performance.now() - startedMs)
    stop.abort()
    await piping
  }
  await client.close()

  return ms
}
