/**
 * Kills backups and restores at random points, and checks that the next ones complete them: every record exists once,
 * and every stream has one recovery.
 *
 *   npm run build && node dist/scripts/stress/backup-kills.js [KILLS] [SEED]
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { verifyBackup } from '../../src/features/backup/index.js'
import { systemClock } from '../../src/base/clock.js'
import { CLUSTER_FILE } from '../../src/node/start/cluster-file.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import type { Client } from '../../src/api/surface.js'

const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))
const STREAMS = 5
const BLOCKS = 500
const BLOCK_BYTES = 2_000
const kills = Number(process.argv[2] ?? 10)
let seed = Number(process.argv[3] ?? Math.floor(systemClock.random() * 2 ** 31))

/** Returns a number from 0 to below 1, the same for the same seed. */
function random (): number {
  seed = (seed * 48_271 + 11) % 2_147_483_647
  return seed / 2_147_483_647
}

/**
 * Runs a command against a cluster, and kills it after this time. Returns its exit code; undefined if it was killed.
 */
async function run (cluster: LocalCluster, args: readonly string[], killAfterMs?: number): Promise<number | undefined> {
  const child = spawn(process.execPath, [MAIN, ...args], {
    env: {
      ...process.env,
      CATENARY_PEERS: join(cluster.dir, CLUSTER_FILE),
      CATENARY_KEY: join(cluster.dir, OPERATOR_KEY_FILE)
    },
    stdio: ['ignore', 'inherit', 'inherit']
  })
  const disarm = systemClock.after(killAfterMs ?? Infinity, () => {
    child.kill('SIGKILL')
  })
  await once(child, 'close')
  disarm()

  return child.exitCode ?? undefined
}

/** Kills a command several times, each time after a random part of this time, then lets it complete. */
async function torment (cluster: LocalCluster, args: readonly string[], wholeMs: number): Promise<void> {
  for (let kill = 0; kill < kills; kill++) {
    const afterMs = Math.round((0.2 + 0.8 * random()) * wholeMs)
    const code = await run(cluster, args, afterMs)
    console.log(`${args[0]}: ${code == null ? `killed after ${afterMs} ms` : `ended with ${code}`}`)
  }
  const code = await run(cluster, args)
  if (code !== 0) {
    throw new Error(`${args[0]} ended with ${code}`)
  }
}

async function textsOf (client: Client, name: string): Promise<string[]> {
  const texts: string[] = []
  for await (const block of (await client.openStream(name)).stream({ fresh: true })) {
    texts.push(block.text().trimEnd())
  }
  return texts
}

console.log(`seed ${seed}`)
const folder = await mkdtemp(join(tmpdir(), 'catenary-kills-'))
const source = await LocalCluster.start(1, { closed: true })
let target: LocalCluster | undefined
try {
  const client = await source.operator()
  const names = Array.from({ length: STREAMS }, (_, index) => `stream-${index}`)
  for (const name of names) {
    const stream = await client.createStream(name, { content: 'bytes', segmentBytes: 1024 * 1024 })
    const writer = stream.writer()
    for (let index = 0; index < BLOCKS; index++) {
      if (!writer.write(Buffer.from(`${index}`.padEnd(BLOCK_BYTES)))) {
        await writer.drained()
      }
    }
    await writer.close()
    await stream.group('readers', { from: BLOCKS / 2 }).create()
  }

  const beganMs = systemClock.nowMs()
  await run(source, ['backup', join(folder, 'first'), '--rate', '2MiB'])
  const wholeMs = systemClock.nowMs() - beganMs
  const directory = join(folder, 'backup')
  await torment(source, ['backup', directory, '--rate', '2MiB'], wholeMs)
  const { errors } = await verifyBackup(directory)
  if (errors.length > 0) {
    throw errors[0]!
  }
  const keyFile = join(folder, OPERATOR_KEY_FILE)
  await copyFile(join(source.dir, OPERATOR_KEY_FILE), keyFile)
  await source.stop()
  target = await LocalCluster.restore(directory, 3, { keyFile })
  await torment(target, ['restore', directory, '--rate', '2MiB'], 1.5 * wholeMs)
  const operator = await target.operator()
  for (const name of names) {
    const texts = await textsOf(operator, name)
    if (texts.length !== BLOCKS || texts.some((text, index) => text !== String(index))) {
      throw new Error(`${name} has ${texts.length} blocks, or not in order`)
    }
    const stream = await operator.openStream(name)
    const { length } = await stream.recoveries()
    if (length !== 1) {
      throw new Error(`${name} has ${length} recoveries`)
    }
    const { next, floor } = await stream.group('readers').info()
    console.log(`${name}: ${texts.length} blocks; its group continues at ${floor} of ${next}`)
  }
  console.log(`every record exists exactly once, and every stream has one recovery, after ${2 * kills} kills`)
} finally {
  await Promise.all([source.stop(), target?.stop()])
  await rm(folder, { recursive: true })
}
