/**
 * Checks that compare-and-set loses no update and repeats none: 16 clients increment one key 1,000 times each, while
 * masters are killed and compactions run.
 *
 *   npm run check -- counter [CLIENTS] [INCREMENTS] [KILLS]
 */
import { countUnderFaults } from '../../test/cluster/contended-counter.js'
import { ProcessCluster } from '../../test/cluster/process-cluster.js'

const COMPACTIONS_PER_KILL = 3
const STEP_MS = 600_000
const [clients = 16, increments = 1_000, kills = 10] = process.argv.slice(2).map(Number)

const cluster = await ProcessCluster.start(3, { isOptimized: true })
try {
  const options = { clients, increments, kills, compactions: COMPACTIONS_PER_KILL, stepMs: STEP_MS }
  const result = await countUnderFaults(cluster, options)
  const isRight = result.value === clients * increments && result.viewed === result.value
  process.stdout.write(
    `${
      isRight ? 'ok' : 'FAILED'
    }: ${clients} x ${increments} increments gave ${result.value}, with ${result.kills} killed masters and ${result.compactions} compactions. ${result.unconfirmed} were compacted before their acknowledgement\n`
  )
  process.exitCode = isRight ? 0 : 1
} finally {
  await cluster.stop()
}
