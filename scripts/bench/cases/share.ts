import { CpuMeter } from '../harness/processes.js'
import { Java } from '../kafka/java.js'
import { CATENARY, KAFKA } from '../kafka/systems.js'
import { withKafkaTools } from '../kafka/tools.js'
import { isInstalled } from '../peers/server-process.js'
import type { BenchCase } from '../harness/case.js'
import type { KafkaTools, ShareRates } from '../kafka/tools.js'

const TOPIC = 'jobs'
const MEMBERS = 4
const PARTITIONS = 6
const RECORDS = 2_000_000
const QUICK_RECORDS = 200_000

interface GroupRun extends ShareRates {
  /** of the servers, in seconds per million records */
  readonly cpu: ReadonlyMap<string, number>
}

export const share: BenchCase = {
  name: 'share',
  summary: "A share group of four members with Kafka's load tool, against Apache Kafka and against Catenary",
  onlyByName: true,

  async run ({ quick, runs, report, fleet }) {
    if (!await isInstalled('javac') || !await isInstalled('mvn')) {
      report.note('share is left out, because a JDK or Maven is not installed')
      return
    }
    await fleet.stop()
    const java = await Java.withKafka()
    const records = quick ? QUICK_RECORDS : RECORDS
    for (const system of [CATENARY, KAFKA]) {
      const all: GroupRun[] = []
      await withKafkaTools(system, java, async tools => {
        await tools.create(TOPIC, { partitions: PARTITIONS })
        await tools.write(TOPIC, { records, size: 100 })
        for (let run = 0; run <= runs; run++) {
          const measured = await measureGroup(tools, `group-${run}`, records)
          report.progress(`share: ${system.name}: run ${run} of ${runs}: ${Math.round(measured.perSecond)} records/s`)
          all.push(measured)
        }
      })

      // The first run warms the servers up.
      const counted = all.slice(1)
      const common = { case: 'share', subject: system.name, unit: 'records/s', isReference: system === KAFKA }
      report.add({
        ...common,
        setting: `${MEMBERS} members, 100 B, from the first record`,
        runs: counted.map(run => run.perSecond),
        cpu: counted.map(run => run.cpu)
      })
      report.add({
        ...common,
        setting: `${MEMBERS} members, 100 B, with the time to join`,
        runs: counted.map(run => run.perSecondWithJoin)
      })
    }
  }
}

async function measureGroup (tools: KafkaTools, group: string, records: number): Promise<GroupRun> {
  await tools.configureGroup(group, 'share.auto.offset.reset=earliest')
  const meter = await CpuMeter.start(tools.servers.processes)
  const rates = await tools.readShared(TOPIC, group, MEMBERS, records)

  return { ...rates, cpu: new Map([...await meter.stop()].map(([name, seconds]) => [name, seconds / records * 1e6])) }
}
