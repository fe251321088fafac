import { canDropPageCache, dropPageCache } from '../harness/page-cache.js'
import { CpuMeter, diskReadBytes } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { median } from '../harness/statistics.js'
import { describeWarmUp, untilStable } from '../harness/warm-up.js'
import type { BenchCase } from '../harness/case.js'
import type { Member } from '../harness/member.js'

const SIZE = 100
const COPIES = 3
const LARGE_SIZE = 16_384
/** maximum to read, which limits the run time of fast readers */
const BYTES_MAX = 100_000_000
const LARGE_BYTES_MAX = 320_000_000
/** about two seconds, like a round of appends */
const READS_PER_WARM_UP_ROUND = 5
const ONE_READER = 'from the start, 1 reader, 100 B'

interface Topic {
  readonly member: Member
  readonly name: string
  readonly size: number
  readonly records: number
}

interface Run {
  readonly recordsPerSecond: number
  readonly cpu: ReadonlyMap<string, number>
  /** bytes that servers and clients read from a disk, for any purpose */
  readonly diskBytes: number
}

export const read: BenchCase = {
  name: 'read',
  summary: 'records read from the start, by one and by three readers, hot and cold',

  async run ({ quick, runs, seconds, report, fleet }) {
    const members = await fleet.need({ copies: COPIES, load: 'read', peers: true })
    const topics = await fillAll(members, SIZE, BYTES_MAX, seconds)

    const measure = async (
      setting: string,
      some: readonly Topic[],
      readers: number,
      { isCold = false }: { readonly isCold?: boolean } = {}
    ): Promise<void> => {
      const results = await inRounds(some, { runs, seconds }, async topic => {
        if (isCold) {
          await topic.member.running.letGo?.()
          // connected again, and a master is elected
          const [client] = await topic.member.clients(readers)
          await client!.run('read', { topic: topic.name, records: 1 })
          await dropPageCache()
        }
        return readAll(topic, readers)
      })
      for (const [index, { member }] of some.entries()) {
        const runs = results[index]!
        const fromDisk = isCold
          ? `${(median(runs.map(run => run.diskBytes)) / 2 ** 20).toFixed(0)} MiB read from disk`
          : undefined
        report.add({
          case: 'read',
          setting,
          subject: member.name,
          unit: 'records/s',
          runs: runs.map(run => run.recordsPerSecond),
          cpu: runs.map(run => run.cpu),
          note: fromDisk
        })
      }
    }

    // appends haven't compiled the code of readers
    for (const topic of quick ? [] : topics) {
      report.note(await warmUpReads(topic))
    }
    await measure(ONE_READER, topics, 1)
    if (quick) {
      return
    }
    await measure('from the start, 3 readers, 100 B', topics, 3)
    const large = await fillAll(members.filter(({ isVariant }) => !isVariant), LARGE_SIZE, LARGE_BYTES_MAX, seconds)
    await measure('from the start, 1 reader, 16 KiB', large, 1)
    if (await canDropPageCache()) {
      await measure(`${ONE_READER}, page cache dropped`, topics.filter(({ member }) => !member.isVariant), 1, {
        isCold: true
      })
    } else {
      report.note('read: no cold reads, because only root may drop the page cache (/proc/sys/vm/drop_caches)')
    }
  }
}

async function fillAll (members: readonly Member[], size: number, bytesMax: number, seconds: number): Promise<Topic[]> {
  const topics: Topic[] = []
  for (const member of members) {
    const { client, topic: name } = await member.makeTopic({ copies: COPIES })
    const { records } = await client.run('append', { topic: name, size, ack: 'quorum', seconds })
    topics.push({ member, name, size, records: Math.min(records, Math.floor(bytesMax / size)) })
  }

  return topics
}

/** Reads the topic until the CPU time per MB is stable. Resolves with a sentence that says so. */
async function warmUpReads (topic: Topic): Promise<string> {
  const result = await untilStable(async () => {
    const costs: number[] = []
    for (let read = 0; read < READS_PER_WARM_UP_ROUND; read++) {
      const { cpu } = await readAll(topic, 1)
      costs.push([...cpu.values()].reduce((sum, some) => sum + some, 0) * 1000 / topic.size)
    }
    return median(costs)
  })

  return `${topic.member.name}: read ${result.costs.length * READS_PER_WARM_UP_ROUND} times, ${describeWarmUp(result)}`
}

async function readAll ({ member, name, records }: Topic, readers: number): Promise<Run> {
  const clients = await member.clients(readers)
  const diskBefore = await diskBytesOf(member)
  const meter = await CpuMeter.start(member.processes)
  const results = await Promise.all(clients.map(async client => client.run('read', { topic: name, records })))
  const used = await meter.stop()
  const diskBytes = await diskBytesOf(member) - diskBefore

  const all = records * readers
  const slowest = Math.max(...results.map(result => result.seconds))

  return {
    recordsPerSecond: all / slowest,
    cpu: new Map([...used].map(([process, cpu]) => [process, cpu / all * 1e6])),
    diskBytes
  }
}

async function diskBytesOf (member: Member): Promise<number> {
  const bytes = await Promise.all(member.processes.map(async ({ pid }) => diskReadBytes(pid)))

  return bytes.reduce((sum, some) => sum + some, 0)
}
