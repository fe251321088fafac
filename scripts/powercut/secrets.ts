/** A stream from which single records are erased, so that the power fails while nodes replace its files. */
import { toText } from '../../src/chain/index.js'
import { filesWith } from '../../test/cluster/data-files.js'
import { untilTaken } from '../nemesis/under-load.js'
import type { Client, Stream } from '../../src/client/index.js'

const SEGMENT_BYTES = 64 * 1024
/** of each record: those of one round fill more than a segment, so that the first is in a sealed one */
const RECORD_BYTES = 8_000
const RECORDS_PER_ROUND = 10
const ERASED = 'to be erased'
const KEPT = 'to be kept'

export class Secrets {
  /** number of records that were erased */
  erased = 0
  readonly #stream: Stream

  private constructor (stream: Stream) {
    this.#stream = stream
  }

  static async create (client: Client, replication: number): Promise<Secrets> {
    return new Secrets(await client.createStream('secrets', { replication, segmentBytes: SEGMENT_BYTES }))
  }

  /** Appends some records, and has the first of them erased without a delay. */
  async eraseOne (signal: AbortSignal): Promise<void> {
    const [secret] = await Promise.all(Array.from(
      { length: RECORDS_PER_ROUND },
      async (_, index) =>
        await this.#stream.append(Buffer.from((index === 0 ? ERASED : KEPT).padEnd(RECORD_BYTES, '.')))
    ))
    await untilTaken('erasing', async () => await this.#stream.erase([secret!], { delayMs: 0 }), signal)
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
