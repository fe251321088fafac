/**
 * Whether what `deploy/grafana/` has works with a real Prometheus: checks the alert rules, scrapes three nodes under
 * load, whose count and rate must be the client's, and has each alert fire by what it is for. Needs `prometheus` and
 * `promtool`, as Debian's package prometheus has them, and a C compiler.
 *
 *   npm run check -- alerts
 */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connect } from '../../src/api/connect.js'
import { CLUSTER_FILE, initCluster, nodeFolder, readClusterFile } from '../../src/node/start/cluster-file.js'
import { createNode } from '../../src/api/node/create-node.js'
import { Prometheus } from './alerts/prometheus.js'
import { provokeFileLimit, provokeFork, provokeLosses, provokeSlowDisk } from './alerts/provoke.js'
import type { Node } from '../../src/api/node/create-node.js'

const RULES = fileURLToPath(new URL('../../../deploy/grafana/', import.meta.url))
const WINDOW_SECONDS = 30
const BLOCKS_A_TURN = 50
const TURN_MS = 20
/** of a window that begins and ends with a scrape, some time before and after which counts as if it went on alike */
const RATE_PART = 0.05
const run = promisify(execFile)

async function checkRules (): Promise<void> {
  const commands = [
    ['check', 'rules', 'alerts.yml', 'standby-alerts.yml'],
    ['test', 'rules', 'alerts.test.yml', 'standby-alerts.test.yml']
  ]
  for (const args of commands) {
    const { stdout } = await run('promtool', args, { cwd: RULES })
    console.log(stdout.trim())
  }
}

async function checkScrape (): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-alerts-'))
  const nodes: Node[] = []
  let prometheus: Prometheus | undefined
  try {
    await initCluster(folder, { nodes: 3, open: true })
    const cluster = await readClusterFile(join(folder, CLUSTER_FILE))
    nodes.push(
      ...await Promise.all(
        cluster.nodes.map(async (_, index) => createNode({ cluster, data: nodeFolder(folder, index), metrics: '0' }))
      )
    )
    prometheus = await Prometheus.start(nodes.map(({ metrics: http }) => http!), false)
    await prometheus.until('sum(up{job="catenary"})', up => up === 3)
    await using client = await connect({ peers: nodes.flatMap(({ addresses }) => [...addresses]) })
    const stream = await client.createStream('scraped', { content: 'bytes' })

    let acknowledged = 0
    const counts: Array<{ readonly atMs: number, readonly blocks: number }> = []
    await using writer = stream.writer({
      onAck: ({ count }) => {
        acknowledged += count
        counts.push({ atMs: Date.now(), blocks: acknowledged })
      }
    })
    for (const endsAtMs = Date.now() + (WINDOW_SECONDS + 5) * 1000; Date.now() < endsAtMs; await delay(TURN_MS)) {
      for (let index = 0; index < BLOCKS_A_TURN; index++) {
        writer.write(`block ${index}`)
      }
    }
    const nowMs = Date.now()
    const rate =
      await prometheus.ask(`sum(rate(catenary_appended_records_total{job="catenary"}[${WINDOW_SECONDS}s]))`) ?? NaN
    const before = counts.findLast(({ atMs }) => atMs <= nowMs - WINDOW_SECONDS * 1000)?.blocks ?? 0
    const counted = (acknowledged - before) / WINDOW_SECONDS
    console.log(`blocks a second: ${rate.toFixed(1)} by Prometheus, ${counted.toFixed(1)} by the client`)
    if (!(Math.abs(rate / counted - 1) <= RATE_PART)) {
      throw new Error('Prometheus has another rate than the client')
    }

    await writer.flush()
    // the catalog has a block that names the stream, and one for each node that announces its addresses
    await prometheus.until('sum(catenary_appended_records_total)', blocks => blocks === acknowledged + 1 + nodes.length)
    // This cluster has no backup, so that alert is pending for a day.
    await prometheus.until('count(ALERTS{alertname="CatenaryBackupMissing"})', alerts => alerts === 1)
    await prometheus.until('count(ALERTS{alertname!="CatenaryBackupMissing"}) or vector(0)', alerts => alerts === 0)
  } finally {
    await prometheus?.stop()
    await Promise.all(nodes.map(async node => {
      await node.stop()
    }))
    await rm(folder, { recursive: true, force: true })
  }
}

await checkRules()
await checkScrape()
await provokeLosses()
await provokeFork()
await provokeSlowDisk()
await provokeFileLimit()
