/**
 * An application that runs in a pod, with the package of the image. It knows only the Service's name.
 *
 * - `write` appends to several streams until its standard input ends, and prints each result as a line of JSON.
 * - `read` prints each block of these streams as a line of JSON.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type * as Catenary from '../../../src/api/index.js'

/** The result of an append, or a block that was read. */
export interface Appended {
  readonly stream: string
  /** This number counts the appends to the stream, and is the block's data. */
  readonly number: number
  /** The time of the result. It is missing for a block that was read. */
  readonly atMs?: number
  readonly height?: number
  readonly error?: string
}

const STREAMS = ['orders-0', 'orders-1', 'orders-2']
const APPEND_EVERY_MS = 100
/** A stream seals a segment every 25 seconds or so, so every scenario has sealed and open segments. */
const BLOCK_BYTES = 1024
const SEGMENT_BYTES = 256 * 1024

const packageName = 'catenary'
const { connect } = await import(packageName) as typeof Catenary
const client = await connect({ peers: [process.env['CATENARY_PEERS']!], keyFile: process.env['CATENARY_KEY']! })
await Promise.all(STREAMS.map(process.argv.at(-1) === 'write' ? write : read))
await client.close()

function print (appended: Appended): void {
  console.log(JSON.stringify(appended))
}

async function write (name: string): Promise<void> {
  const stream = await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES })
  process.stdin.resume()
  for (let number = 0; !process.stdin.readableEnded; number++) {
    const result = await stream.append(String(number).padEnd(BLOCK_BYTES)).then(
      ({ height }) => ({ height }),
      (err: unknown) => ({ error: String(err) })
    )
    print({ stream: name, number, atMs: Date.now(), ...result })
    await delay(APPEND_EVERY_MS)
  }
}

async function read (name: string): Promise<void> {
  for await (const block of (await client.openStream(name)).stream({ fresh: true })) {
    print({ stream: name, number: Number(block.text()), height: block.height })
  }
}
