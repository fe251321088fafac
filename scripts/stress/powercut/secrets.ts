/** A stream from which single records are erased, so that the power fails while nodes replace its files. */
import { readdir, watch } from 'node:fs/promises'
import { join } from 'node:path'
import { toText } from '../../../src/chain/index.js'
import { RESERVED_FOLDER } from '../../../src/storage/room/reservations.js'
import { filesWith } from '../../../test/cluster/data-files.js'
import { untilTaken } from '../nemesis/under-load.js'
import type { AppendResult, Client, Stream } from '../../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
/** of each record: those of one round fill more than a segment, so that the first is in a sealed one */
const RECORD_BYTES = 8_000
const RECORDS_PER_ROUND = 10
const ERASED = 'to be erased'
const KEPT = 'to be kept'

/** the beginning of the name of a segment's copy without the erased data */
const COPY = 'erasing.'

/** Resolves when the node with this data directory begins to rewrite a segment, or the signal aborts. */
export async function untilRewriting (directory: string, signal: AbortSignal): Promise<void> {
  try {
    for await (const { filename } of watch(join(directory, RESERVED_FOLDER), { signal })) {
      if (filename?.startsWith(COPY) === true) {
        return
      }
    }
  } catch (err) {
    if (!signal.aborted) {
      throw err
    }
  }
}

/** Returns true if the node with this data directory has begun to rewrite a segment, and hasn't finished. */
export async function isRewriting (directory: string): Promise<boolean> {
  return (await readdir(join(directory, RESERVED_FOLDER))).some(name => name.startsWith(COPY))
}

export class Secrets {
  /** number of records that were erased */
  erased = 0
  readonly #stream: Stream

  private constructor (stream: Stream) {
    this.#stream = stream
  }

  static async create (client: Client, replication: number): Promise<Secrets> {
    return new Secrets(
      await client.createStream('secrets', { content: 'bytes', replication, segmentBytes: SEGMENT_BYTES })
    )
  }

  /** Appends some records, and returns the one to erase. */
  async append (signal: AbortSignal): Promise<AppendResult> {
    // the setting applies from the next segment on, so plain and packed ones take turns
    const compression = this.erased % 2 === 0 ? 'zstd' : 'none'
    await untilTaken('altering', async () => await this.#stream.alter({ compression }), signal)
    const [secret] = await Promise.all(Array.from(
      { length: RECORDS_PER_ROUND },
      async (_, index) =>
        await this.#stream.append(Buffer.from((index === 0 ? ERASED : KEPT).padEnd(RECORD_BYTES, '.')))
    ))

    return secret!
  }

  /** Has a record erased without a delay. */
  async erase (secret: AppendResult, signal: AbortSignal): Promise<void> {
    await untilTaken('erasing', async () => await this.#stream.erase([secret], { delayMs: 0 }), signal)
    this.erased++
  }

  /** Resolves once every node has signed that the erased data is gone. */
  async gone (signal: AbortSignal): Promise<void> {
    await this.#stream.erasures.gone({ signal })
  }

  /** Returns what is wrong with the stream, and with the data directories of its nodes. */
  async wrong (directories: readonly string[]): Promise<string[]> {
    const wrong: string[] = []
    for (const directory of directories) {
      wrong.push(...(await filesWith(directory, ERASED)).map(path => `erased data is in ${path}`))
    }
    let [kept, all] = [0, 0]
    for await (const { data } of this.#stream.stream({ fresh: true })) {
      kept += toText(data).startsWith(KEPT) ? 1 : 0
      all++
    }
    const expected = this.erased * (RECORDS_PER_ROUND - 1)

    return kept === expected && all === expected
      ? wrong
      : [...wrong, `secrets has ${all} records, and ${kept} of the ${expected} that weren't erased`]
  }
}
