import { join } from 'node:path'
import { withBuilds } from '../harness/builds.js'
import { Java } from '../kafka/java.js'
import { OrderedProcess } from '../load/ordered-process.js'
import { isInstalled } from '../peers/server-process.js'
import type { RunningBuild } from '../harness/builds.js'
import type { BenchCase } from '../harness/case.js'
import type { BacklogOrders, CatchUp, CatchUpOrder } from '../load/backlog-worker.js'

const WORKER = new URL('../load/backlog-worker.js', import.meta.url)
const JAVA_CONSUMER = join(import.meta.dirname, '../../../../scripts/bench/kafka/CatchUp.java')
const BACKLOG_MIB = 2_048
/** the backlog of a quick run, and of the fill that warms a cluster up */
const SHORT_BACKLOG_MIB = 512
const RECENT_MS = 500
/** The writer fills the disks meanwhile: with three copies, 100 MiB/s take 18 GiB in this time. */
const LIMIT_MS = 60_000

type Consume = (build: RunningBuild, order: CatchUpOrder) => Promise<CatchUp>

export const catchUp: BenchCase = {
  name: 'catch-up',
  summary: 'a consumer that begins 2 GiB behind a writer at half of its highest rate, natively and with Kafka',
  onlyByName: true,

  async run (context) {
    const { quick, runs, report } = context
    const consumers = new Map<string, Consume>([['native consumer', consumeNatively]])
    if (await isInstalled('javac') && await isInstalled('mvn')) {
      const java = await Java.withKafka()
      consumers.set("Kafka's Java consumer", async (build, order) => await consumeWithJava(java, build, order))
    } else {
      report.note("Kafka's consumer is left out, because a JDK or Maven is not installed")
    }
    report.note(`A consumer that hasn't caught up after ${LIMIT_MS / 1000} s gives up, and its time is Infinity`)

    for (const [setting, consume] of consumers) {
      const results = new Map<string, Array<Record<string, number>>>()
      for (let run = 0; run < runs; run++) {
        // Each run has new clusters, which frees the disk.
        await withBuilds(context, async builds => {
          for (const build of builds) {
            const figures = await measureCatchUp(build, consume, quick ? SHORT_BACKLOG_MIB : BACKLOG_MIB)
            results.set(build.subject, [...results.get(build.subject) ?? [], figures])
          }
        })
      }
      for (const [subject, all] of results) {
        for (const unit of Object.keys(all[0]!)) {
          report.add({ case: 'catch-up', setting, subject, unit, runs: all.map(figures => figures[unit]!) })
        }
      }
    }
  }
}

/** Returns the figures of one run, by their units. */
async function measureCatchUp (build: RunningBuild, consume: Consume, mib: number): Promise<Record<string, number>> {
  const name = 'backlog'
  const writer = await OrderedProcess.start<BacklogOrders>(WORKER, build.target, build.execArgv)
  try {
    await writer.call('fill', { name: 'warm-up', mib: SHORT_BACKLOG_MIB })
    const highest = await writer.call('fill', { name, mib })
    await writer.call('keepWriting', { name, mibPerSecond: highest / 2 })
    const { hasCaughtUp, records, ms } = await consume(build, { name, recentMs: RECENT_MS, limitMs: LIMIT_MS })

    return {
      's to catch up': hasCaughtUp ? ms / 1000 : Infinity,
      'MiB/s read': records / 1024 / (ms / 1000),
      'MiB/s written meanwhile': await writer.call('stopWriting', undefined),
      'MiB/s written alone': highest
    }
  } finally {
    await writer.stop()
  }
}

async function consumeNatively ({ target, execArgv }: RunningBuild, order: CatchUpOrder): Promise<CatchUp> {
  const consumer = await OrderedProcess.start<BacklogOrders>(WORKER, target, execArgv)
  try {
    return await consumer.call('catchUp', order)
  } finally {
    await consumer.stop()
  }
}

async function consumeWithJava (java: Java, { target }: RunningBuild, order: CatchUpOrder): Promise<CatchUp> {
  const servers = target.kafkaPorts.map(port => `127.0.0.1:${port}`).join()

  return JSON.parse(await java.run(JAVA_CONSUMER, [servers, order.name, order.recentMs, order.limitMs])) as CatchUp
}
