/**
 * Checks that a backup is one consistent cut, and what that costs.
 *
 * - `sums`: a bank of 500 accounts is backed up five times while it books transfers in transactions. Each run is
 *   restored, two of them with the archive, and all balances must be right, also after the remaining work.
 * - `delay`: with 1,000 streams, ten of them busy, a backup may delay a commit by ten times its median latency, and
 *   appends not at all. Run this on a quiet machine.
 *
 *   npm run check -- bank [sums|delay] [STREAMS]
 */
import { execFile } from 'node:child_process'
import { copyFile, cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { inParallel } from '../../src/base/in-parallel.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { CLUSTER_FILE } from '../../src/node/start/cluster-file.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { Bank } from '../../test/cluster/bank.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import { ProcessCluster } from '../../test/cluster/process-cluster.js'
import type { BackupReport } from '../../src/features/backup/index.js'

const [RUNS, WITH_ARCHIVE] = [5, [2, 4]]
/** the group is kept this many transfers behind, so that it is always at work */
const BACKLOG = 100
const [STREAMS, BUSY] = [Number(process.argv[3] ?? 1_000), 10]
const COMMIT_DELAY_MAX = 10
/** the median latency of appends may differ by this factor, because the backup shares the machine with the nodes */
const APPEND_RATIO_MAX = 1.25
const [WARM_UP_MS, BASELINE_MS, PATIENCE_MS] = [5_000, 10_000, 120_000]
/** between a client's calls, so that they don't saturate the machine, in ms */
const THINK_MS = 20
/** a process of its own doesn't delay the clients. Unlike the command, it has normal priority, as on another machine */
const BACKUP_PROGRAM = `
  import { connect } from '${new URL('../../src/api/connect.js', import.meta.url).href}'
  import { backup } from '${new URL('../../src/features/backup/index.js', import.meta.url).href}'
  const [, peer, keyFile, directory] = process.argv
  const client = await connect({ peers: [peer], keyFile })
  process.stdout.write(JSON.stringify(await backup(client, directory)))
  await client.close()`

function report (isRight: boolean, line: string): void {
  process.stdout.write(`${isRight ? 'ok' : 'FAILED'}: ${line}\n`)
  process.exitCode ||= isRight ? 0 : 1
}

async function checkSums (home: string): Promise<void> {
  const [archive, keyFile] = [join(home, 'archive'), join(home, OPERATOR_KEY_FILE)]
  const old = await LocalCluster.start(3, { archive })
  try {
    await copyFile(join(old.dir, OPERATOR_KEY_FILE), keyFile)
    const client = await old.operator()
    await client.cluster.archive.enable()
    const bank = await Bank.create(client)
    await bank.whileBooking(async () => {
      const backups = (async () => {
        for (let run = 1; run <= RUNS; run++) {
          await sleep(1_000)
          await backup(client, join(home, 'backup'))
          await cp(join(home, 'backup'), join(home, `run-${run}`), { recursive: true })
        }
        return true
      })()
      for (let requested = 0; !await Promise.race([backups, sleep(50, false)]);) {
        if ((await bank.transfers.group('bank').info()).lagRecords < BACKLOG) {
          await bank.request(requested, requested += BACKLOG)
        }
      }
    }, PATIENCE_MS)
    await client.cluster.archive.flush()
  } finally {
    await old.stop()
  }

  for (let run = 1; run <= RUNS; run++) {
    const folder = join(home, `run-${run}`)
    const own = WITH_ARCHIVE.includes(run) ? join(home, `archive-${run}`) : undefined
    if (own != null) {
      await cp(archive, own, { recursive: true })
    }
    const cluster = await LocalCluster.restore(folder, 1, { keyFile, archive: own })
    try {
      const client = await cluster.operator()
      const { skipped } = await restore(client, folder, { archive: own, acceptLoss: true })
      const bank = await Bank.open(client)
      const restored = await bank.audit()
      await bank.whileBooking(async () => {}, PATIENCE_MS)
      const done = await bank.audit()
      const holds = ({ booked, debits, credits, wrongBalances }: typeof done): boolean =>
        debits === booked && credits === booked && wrongBalances === 0
      report(
        skipped.length === 0 && holds(restored) && holds(done) && done.booked === done.transfers,
        `run ${run}${
          own == null ? '' : ' with the archive'
        } has ${restored.booked} of ${restored.transfers} transfers booked, and ${restored.wrongBalances} wrong balances. After the rest: ${done.debits} debits, ${done.credits} credits, ${done.wrongBalances} wrong balances`
      )
    } finally {
      await cluster.stop()
    }
  }
}

async function checkDelay (home: string): Promise<void> {
  const cluster = await ProcessCluster.start(3, { isOptimized: true })
  try {
    const client = await cluster.operator()
    const streams = await inParallel(Array.from({ length: STREAMS }, (_, index) => index), 16, async index => {
      const stream = await client.createStream(`stream-${index}`, { content: 'bytes', segmentBytes: 1024 * 1024 })
      await stream.append('first')
      return stream
    })
    const busy = streams.slice(0, BUSY)
    let latencies = { commit: [] as number[], append: [] as number[] }
    const stop = new AbortController()
    const repeat = async (kind: keyof typeof latencies, call: (turn: number) => Promise<unknown>): Promise<void> => {
      for (let turn = 0; !stop.signal.aborted; turn++) {
        const startMs = performance.now()
        await call(turn)
        latencies[kind].push(performance.now() - startMs)
        await sleep(THINK_MS)
      }
    }
    const take = (): typeof latencies => {
      const taken = latencies
      latencies = { commit: [], append: [] }
      return { commit: taken.commit.sort((a, b) => a - b), append: taken.append.sort((a, b) => a - b) }
    }
    const load = Promise.all([
      repeat('commit', async () => await client.transaction(tx => busy.forEach(stream => tx.append(stream, 'x')))),
      repeat('append', async turn => await busy[turn % BUSY]!.append('y'))
    ])
    await sleep(WARM_UP_MS)
    take()
    await sleep(BASELINE_MS)
    const before = take()
    const paths = [join(cluster.dir, CLUSTER_FILE), join(cluster.dir, OPERATOR_KEY_FILE), join(home, 'many')]
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--input-type=module',
      '-e',
      BACKUP_PROGRAM,
      ...paths
    ])
      .finally(() => stop.abort())
    await load
    const during = take()

    const { pausedMs } = JSON.parse(stdout) as BackupReport
    const median = (sorted: readonly number[]): number => sorted[sorted.length >> 1]!
    const described = (sorted: readonly number[]): string =>
      `median ${median(sorted).toFixed(1)} ms, longest ${sorted.at(-1)!.toFixed(0)} ms`
    const paused = pausedMs / median(before.commit)
    const delayed = (during.commit.at(-1)! - before.commit.at(-1)!) / median(before.commit)
    const slowed = median(during.append) / median(before.append)
    report(paused <= COMMIT_DELAY_MAX, `commits were paused for ${pausedMs} ms, or ${paused.toFixed(1)} medians`)
    report(
      delayed <= COMMIT_DELAY_MAX,
      `the longest commit took ${delayed.toFixed(1)} medians more. Before: ${
        described(before.commit)
      }. During the backup: ${described(during.commit)}`
    )
    report(
      slowed <= APPEND_RATIO_MAX,
      `the median append took ${slowed.toFixed(2)} times as long. Before: ${
        described(before.append)
      }. During the backup: ${described(during.append)}`
    )
  } finally {
    await cluster.stop()
  }
}

const PARTS = { sums: checkSums, delay: checkDelay }
const [only] = process.argv.slice(2)
if (only != null && !(only in PARTS)) {
  process.stderr.write(`Name a part, or none: npm run check -- bank [${Object.keys(PARTS).join('|')}]\n`)
  process.exit(2)
}
const home = await mkdtemp(join(tmpdir(), 'catenary-bank-'))
try {
  for (const [, check] of Object.entries(PARTS).filter(([name]) => name === (only ?? name))) {
    await check(home)
  }
} finally {
  await rm(home, { recursive: true })
}
