/**
 * `npm run check -- publisher`: a publisher is killed again and again in the middle of its writes, while blocks are
 * appended, masters are killed and the stream is trimmed. In the end, its log must have the same bytes as that of a
 * publisher that ran all the time.
 */
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { watch } from 'node:fs'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { folder, publish } from '../../src/features/publish/index.js'
import { ProcessCluster } from '../../test/cluster/process-cluster.js'
import { currentFiles } from '../../test/features/publish/published-files.js'
import { scriptArguments } from '../script-arguments.js'
import type { Stream } from '../../src/api/surface.js'

const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))
const ORIGIN = 'example.com/orders'
/** a publisher is killed after up to so many changes in its folder, or when nothing has changed for so long */
const CHANGES_MAX = 60
const SILENT_MS = 10_000
const WRITE_EVERY_MS = 50
const BLOCKS_PER_WRITE = 400

const { kills } = scriptArguments('Kills a publisher, and verifies its log.', cli =>
  cli
    .option('kills', {
      ...numberOption({ min: 0, max: Number.MAX_SAFE_INTEGER, whole: true }, 'How often the publisher is killed'),
      default: 20
    }))

const directory = await mkdtemp(join(tmpdir(), 'catenary-publisher-'))
const keyFile = join(directory, 'log.key')
const [killed, undisturbed] = [join(directory, 'killed'), join(directory, 'undisturbed')]
const cluster = await ProcessCluster.start(3)
try {
  await mkdir(killed)
  const client = await cluster.connect()
  const stream = await client.createStream('orders', { content: 'bytes', segmentBytes: 256 * 1024 })
  const whole = publish(stream, { to: folder(undisturbed), origin: ORIGIN, keyFile, everyMs: 200 })
  whole.catch(() => {})
  const isWriting = { now: true }
  const writing = write(stream, isWriting)

  for (let kill = 1; kill <= kills; kill++) {
    await killAmidWrites(randomInt(1, CHANGES_MAX))
    process.stderr.write(`killed ${kill} times, ${(await stream.tail()).end} blocks\n`)
    if (kill % 5 === 0) {
      const master = await cluster.masterOf(client, stream)
      await master.kill('SIGKILL')
      await master.restart()
    }
    if (kill === Math.ceil(kills / 2)) {
      await publish(stream, { to: folder(killed), origin: ORIGIN, keyFile, once: true })
      const size = await sizeOf(killed)
      while (await sizeOf(undisturbed) < size) {
        await delay(WRITE_EVERY_MS)
      }
      process.stderr.write(`trimmed to ${await stream.trim({ before: size })}\n`)
    }
  }

  isWriting.now = false
  await writing
  await stream.lock()
  await publish(stream, { to: folder(killed), origin: ORIGIN, keyFile })
  await whole
  const [found, expected] = [await currentFiles(killed), await currentFiles(undisturbed)]
  const wrong = [...new Set([...Object.keys(found), ...Object.keys(expected)])].filter(path =>
    found[path] !== expected[path]
  )
  process.stdout.write(
    `killed ${kills} times, ${await sizeOf(killed)} blocks, ${Object.keys(found).length} files, wrong ${wrong.length}\n`
  )
  wrong.forEach(path => {
    process.stdout.write(`WRONG: ${path}\n`)
  })
  process.exitCode = wrong.length === 0 ? 0 : 1
} finally {
  await cluster.stop()
  await rm(directory, { recursive: true, force: true })
}

async function write (stream: Stream, isWriting: { readonly now: boolean }): Promise<void> {
  const writer = stream.writer()
  while (isWriting.now) {
    for (let block = 0; block < BLOCKS_PER_WRITE; block++) {
      writer.write(`order ${block}`)
    }
    await writer.flush()
    await delay(WRITE_EVERY_MS)
  }
  await writer.close()
}

/** Starts a publisher, and kills it after this number of changes in its folder. */
async function killAmidWrites (changes: number): Promise<void> {
  const args = ['publish', 'orders', killed, '--origin', ORIGIN, '--log-key', keyFile, '--every', '1s']
  const peers = cluster.nodes.flatMap(({ addresses }) => addresses).join()
  const publisher = spawn(process.execPath, [MAIN, ...args], {
    cwd: directory,
    env: { ...process.env, CATENARY_PEERS: peers },
    stdio: ['ignore', 'ignore', 'inherit']
  })
  const exited = once(publisher, 'exit')
  const silence = new AbortController()
  let left = changes
  const watcher = watch(killed, { recursive: true }, () => {
    if (--left === 0) {
      publisher.kill('SIGKILL')
      silence.abort()
    }
  })
  await delay(SILENT_MS, undefined, { signal: silence.signal }).catch(() => {})
  publisher.kill('SIGKILL')
  const [code] = await exited as [number | null]
  watcher.close()
  if (code != null) {
    throw new Error(`The publisher ended unexpectedly, with status ${code}`)
  }
}

async function sizeOf (log: string): Promise<number> {
  const checkpoint = await folder(log).read('checkpoint')

  return checkpoint == null ? 0 : Number(Buffer.from(checkpoint).toString().split('\n')[1])
}
