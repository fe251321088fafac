/**
 * The writers, as a process of their own: whatever happens to the nodes and to the process that injects faults, every
 * acknowledgement is in this process's file before it counts. Started with a channel; ends when it receives `stop`, or
 * the channel closes.
 */
import { openSync, writeSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { TailMismatchError } from '../../../src/base/errors.js'
import { connect } from '../../../src/api/connect.js'
import { loadKey } from '../../../src/transport/keys.js'
import { encodeLine, encodeNote } from './line.js'
import type { Client, Stream, Writer } from '../../../src/api/surface.js'
import type { LoadedStream, LoadMessage, LoadOptions } from './load-process.js'

/** lines that a writer writes in one go, and how long it waits then */
const LINES_A_TURN = 10
const TURN_MS = 25
const SLOW_TURN_MS = 200
/** what isn't acknowledged by then fails the writer, and the run */
const DEADLINE_MS = 10 * 60_000
const IN_FLIGHT_BYTES = 32 * 1024
/** in a stream with large lines, the last two of so many are large */
const LARGE_EVERY = 100
const LARGE_LINE_BYTES = 200_000
const CONDITIONAL_MS = 100
const TELL_MS = 200

const options = JSON.parse(process.argv[2]!) as LoadOptions
const file = openSync(options.file, 'a')
const acked: Record<string, number> = {}
let failed = 0
const ending = new AbortController()

process.on('message', () => {
  ending.abort()
})
process.once('disconnect', abandoned)
// the terminal's Ctrl-C is for the parent process
process.on('SIGINT', () => {})

const privateKey = options.key == null ? undefined : await loadKey(options.key)
const client = await connect({
  cluster: options.cluster,
  peers: options.peers,
  requestTimeoutMs: options.requestTimeoutMs,
  privateKey
})
const telling = setInterval(tell, TELL_MS)
await Promise.all(
  options.streams.flatMap(stream =>
    Array.from({ length: stream.writers }, async (_, index) => {
      const writeLines = stream.conditional ? writeConditionally : write
      await writeLines(client, stream, `${stream.name}-${index + 1}`)
    })
  )
)
await client.close()
clearInterval(telling)
tell()
process.off('disconnect', abandoned)
process.disconnect!()

function abandoned (): void {
  process.exit(1)
}

function tell (): void {
  const message: LoadMessage = { acked, failed }
  process.send?.(message)
}

function note (stream: string, writer: string, sequence: number, height: number, token: string): void {
  writeSync(file, encodeNote({ stream, writer, sequence, height, token, atMs: Date.now() }))
  acked[stream] = (acked[stream] ?? 0) + 1
}

/** Numbered lines, pipelined and batched. */
async function write (
  client: Client,
  { name, hasLargeLines = false, isSlow = false }: LoadedStream,
  writerName: string
): Promise<void> {
  const stream = await client.openStream(name)
  let ackedLines = 0
  const writer: Writer = stream.writer({
    name: writerName,
    deadlineMs: options.deadlineMs ?? DEADLINE_MS,
    inFlightBytes: IN_FLIGHT_BYTES,
    onAck: frame => {
      for (let index = 0; index < frame.count; index++) {
        note(name, writerName, ++ackedLines, frame.height + index, frame.token(index))
      }
    }
  })

  for (let sequence = 1; !ending.signal.aborted; await delay(isSlow ? SLOW_TURN_MS : TURN_MS)) {
    for (let count = 0; count < (isSlow ? 1 : LINES_A_TURN); count++) {
      const bytes = hasLargeLines && sequence % LARGE_EVERY >= LARGE_EVERY - 2 ? LARGE_LINE_BYTES : undefined
      if (!writer.write(encodeLine(writerName, sequence++, undefined, bytes))) {
        await writer.drained()
      }
    }
  }
  await writer.close()
}

/**
 * Appends one line at a time, each on condition that the tail is unchanged: if another writer is faster, the line isn't
 * written.
 */
async function writeConditionally (client: Client, { name }: LoadedStream, writerName: string): Promise<void> {
  const stream = await client.openStream(name)

  for (let sequence = 1; !ending.signal.aborted; sequence++) {
    await delay(CONDITIONAL_MS)
    const after = await tailOf(stream)
    if (after == null) {
      continue
    }
    try {
      const { height, token } = await stream.append(encodeLine(writerName, sequence, after), { expectTail: after })
      note(name, writerName, sequence, height, token)
    } catch (err) {
      if (!(err instanceof TailMismatchError)) {
        failed++
        // it is unknown whether it was written: the final content must be consistent either way
        process.stderr.write(`${writerName} line ${sequence}: ${(err as Error).message}\n`)
      }
    }
  }
}

async function tailOf (stream: Stream): Promise<string | undefined> {
  try {
    return (await stream.tail({ signal: ending.signal })).token ?? 'empty'
  } catch (err) {
    if (!ending.signal.aborted) {
      process.stderr.write(`the tail of ${stream.name}: ${(err as Error).message}\n`)
    }
    return undefined
  }
}
