/**
 * Shows what a cluster promises: appends a file's lines, kills the master half way, reads everything back from another
 * node, verifies the chain, and lets the killed node catch up.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { equals } from 'uint8arrays/equals'
import { MODULE_URL } from '../../base/module-url.js'
import { onAbort } from '../../base/abort.js'
import { toLines } from '../../api/surface.js'
import { DeadlineError, InternalError, InvalidArgumentError } from '../../base/errors.js'
import { connect } from '../../api/connect.js'
import { startTestnet } from './testnet.js'
import { formatCount } from '../syntax/sizes.js'
import { inUtf8 } from '../../base/saved-text.js'
import type { Client, Stream } from '../../api/surface.js'
import type { Output, Terminal } from '../output/terminal.js'
import type { Testnet, TestnetNode } from './testnet.js'

/** how often the file is appended: enough for the node to be killed midway */
const REPETITIONS = 40
/** small, so that the stream has several segments */
const SEGMENT_BYTES = 4 * 1024 * 1024
/** limit for the killed node to catch up */
const CATCH_UP_TIMEOUT_MS = 30_000
const CATCH_UP_POLL_MS = 100
const LINE_BYTES_MAX = 64 * 1024

/** files that exist in a repository and in the package, relative to {@link MODULE_URL} */
export const DEFAULT_INPUTS = ['../../../package-lock.json', '../bin/LICENSES.txt']

export interface DemoOptions {
  /** number of nodes of a new cluster @default 3 */
  readonly nodes?: number
  readonly data?: string
  readonly input?: string
}

interface Figures {
  appended: number
  appendMs: number
  /** longest time without an acknowledgement after the kill */
  pauseMs: number
  readBack: number
  lost: number
  verified: number
  segments: number
  caughtUpMs: number
  /** peer id of the node that was killed */
  killed: string
}

/** @throws {InternalError} if anything was lost */
export async function runDemo (options: DemoOptions, terminal: Terminal, output: Output): Promise<void> {
  const lines = await inputLines(options.input, terminal)
  const temporary = options.data == null ? await mkdtemp(join(tmpdir(), 'catenary-demo-')) : undefined
  const data = resolve(terminal.cwd, options.data ?? temporary ?? '')

  try {
    output.note(`starting in ${data}`)
    const testnet = await startTestnet({ nodes: options.nodes, data })
    try {
      const figures = await demonstrate(testnet, lines, terminal, output)
      await report(figures, output)
    } finally {
      await testnet.stop()
    }
  } finally {
    if (temporary != null) {
      await rm(temporary, { recursive: true, force: true })
    }
  }
}

async function demonstrate (
  testnet: Testnet,
  lines: readonly Uint8Array[],
  terminal: Terminal,
  output: Output
): Promise<Figures> {
  if (testnet.nodes.length < 3) {
    throw new InvalidArgumentError(`the demo requires at least 3 nodes, got ${testnet.nodes.length}`)
  }

  const { interrupt: signal } = terminal
  const client = await connect({ cluster: testnet.cluster, peers: testnet.peers })
  output.nameOf = peerId => client.cluster.nameOf(peerId)
  try {
    const stream = await client.createStream(`demo-${Date.now()}`, { segmentBytes: SEGMENT_BYTES }, { signal })
    output.note(`appending ${lines.length} lines to ${stream.name}`)
    const written = await appendAndKill(testnet, stream, lines, signal, output)
    const survivor = testnet.nodes.find(node => node !== written.killed) as TestnetNode

    output.note(`reading everything back from ${survivor.peerId}`)
    const { readBack, lost } = await readBackFrom(survivor, testnet, stream.name, lines, signal)
    output.note('verifying the chain')
    const { entries: blocks, segments, to } = await stream.verify({ signal })

    output.note(`restarting ${written.killed.peerId}`)
    const restartedAt = performance.now()
    await written.killed.restart()
    await untilCaughtUp(client, written.killed, stream, to, signal)
    const caughtUpMs = performance.now() - restartedAt

    return { ...written, killed: written.killed.peerId, readBack, lost, verified: blocks.data, segments, caughtUpMs }
  } finally {
    await client.close()
  }
}

async function appendAndKill (
  testnet: Testnet,
  stream: Stream,
  lines: readonly Uint8Array[],
  signal: AbortSignal,
  output: Output
): Promise<Pick<Figures, 'appended' | 'appendMs' | 'pauseMs'> & { killed: TestnetNode }> {
  let appended = 0
  let killedAt = 0
  let lastAckAt = 0
  let pauseMs = 0
  const writer = stream.writer({
    onAck: acked => {
      const now = performance.now()
      if (killedAt > 0) {
        pauseMs = Math.max(pauseMs, now - Math.max(lastAckAt, killedAt))
      }
      lastAckAt = now
      appended += acked.count
    }
  })

  const stop = onAbort(signal, () => {
    writer.abort(signal.reason as Error)
  })

  const startedAt = performance.now()
  const half = Math.floor(lines.length / 2)
  await writer.sink(lines.slice(0, half))
  const { master } = await stream.info({ last: 1, signal })
  const killed = testnet.nodes.find(node => node.peerId === master?.peerId)
  if (killed == null) {
    throw new InternalError(`the master ${master?.peerId ?? 'of the stream'} is not a node of the testnet`)
  }

  // the writer has blocks in flight when its master dies
  const rest = writer.sink(lines.slice(half))
  killedAt = performance.now()
  await Promise.all([killed.kill('SIGKILL'), rest])
  output.note(`killed the master ${killed.peerId} midway; writes paused for ${pauseMs.toFixed(0)} ms`)
  await writer.close()
  stop()

  return { appended, appendMs: performance.now() - startedAt, pauseMs, killed }
}

/** Compares one node's data with the appended lines. */
async function readBackFrom (
  node: TestnetNode,
  testnet: Testnet,
  name: string,
  lines: readonly Uint8Array[],
  signal: AbortSignal
): Promise<{ readBack: number, lost: number }> {
  const client = await connect({ cluster: testnet.cluster, peers: node.addresses })
  try {
    const stream = await client.openStream(name)
    let readBack = 0
    let matched = 0
    for await (const batch of stream.frames({ node: node.peerId, signal })) {
      for (const block of batch.records()) {
        const line = lines[readBack++]
        matched += line != null && equals(line, block.bytes()) ? 1 : 0
      }
    }

    return { readBack, lost: lines.length - matched }
  } finally {
    await client.close()
  }
}

/** Waits until the node reports that it has the stream up to `end`. */
async function untilCaughtUp (
  client: Client,
  node: TestnetNode,
  stream: Stream,
  end: number,
  signal: AbortSignal
): Promise<void> {
  const giveUpAt = performance.now() + CATCH_UP_TIMEOUT_MS
  let seen = 0

  while (performance.now() < giveUpAt) {
    const report = (await client.status({ signal })).find(report => report.peerId === node.peerId)
    const ends = report?.status?.shards.filter(shard => shard.stream === stream.id).map(shard => shard.commitEnd) ?? []
    seen = Math.max(0, ...ends)
    if (seen >= end) {
      return
    }
    await new Promise(resolve => setTimeout(resolve, CATCH_UP_POLL_MS))
  }

  throw new DeadlineError(
    `${node.peerId} has caught up only to height ${seen} of ${end} after ${CATCH_UP_TIMEOUT_MS} ms`
  )
}

async function report (figures: Figures, output: Output): Promise<void> {
  const { appended, appendMs, pauseMs, readBack, lost, verified, segments, caughtUpMs } = figures
  await output.result(
    figures,
    [
      `appended   ${appended} records in ${(appendMs / 1000).toFixed(2)} s, including the pause`,
      `paused     ${pauseMs.toFixed(0)} ms, when the master was killed`,
      `read back  ${readBack} records from another node`,
      `lost       ${lost}`,
      `verified   ${verified} records in ${formatCount(segments, 'segment')}`,
      `caught up  ${(caughtUpMs / 1000).toFixed(2)} s after the killed node was restarted`
    ].join('\n')
  )

  if (lost !== 0 || readBack !== appended || verified !== appended) {
    throw new InternalError(`of ${appended} records ${lost} were lost, ${readBack} were read and ${verified} verified`)
  }
}

async function inputLines (input: string | undefined, terminal: Terminal): Promise<Uint8Array[]> {
  const bytes = await inputBytes(input, terminal)
  const lines: Uint8Array[] = []
  for await (const some of toLines(LINE_BYTES_MAX)(inUtf8([bytes]))) {
    lines.push(...some)
  }
  if (lines.length < 2) {
    throw new InvalidArgumentError(
      `the input has only ${formatCount(lines.length, 'line')}, which is too few for the demo`
    )
  }

  return Array.from({ length: REPETITIONS }, () => lines).flat()
}

async function inputBytes (input: string | undefined, terminal: Terminal): Promise<Uint8Array> {
  const candidates = input != null
    ? [resolve(terminal.cwd, input)]
    : DEFAULT_INPUTS.map(path => fileURLToPath(new URL(path, MODULE_URL)))
  let cause: unknown

  for (const path of candidates) {
    try {
      const bytes = await readFile(path)
      return bytes
    } catch (err) {
      cause ??= err
    }
  }

  throw new InvalidArgumentError(`could not read ${candidates[0] ?? ''}: ${(cause as Error).message}`, { cause })
}
