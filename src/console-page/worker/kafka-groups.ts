/** Reads the committed positions of the groups of Kafka clients. */
import { GROUP_STREAMS } from '../../features/kafka/group-streams.js'
import { readOffsets } from '../../features/kafka/groups/offsets.js'
import { readEach } from './read-each.js'
import type { Client } from '../../api/client.js'
import type { KafkaGroupRow, Listing } from '../messages.js'

type Offsets = Awaited<ReturnType<typeof readOffsets>>

/** Reads a stream of positions again only if it has grown. */
export class KafkaGroups {
  /** the ids of the streams in which groups have positions */
  readonly sources = new Set<string>()
  readonly #client: Client
  /** by the id of the stream that has them */
  readonly #known = new Map<string, { readonly end: number, readonly offsets: Offsets }>()

  constructor (client: Client) {
    this.#client = client
  }

  /** @param names - of all streams, by id */
  async read (names: ReadonlyMap<string, string>, signal: AbortSignal): Promise<Listing<KafkaGroupRow>> {
    const ids = [...names].flatMap(([id, name]) => GROUP_STREAMS.includes(name) ? id : [])

    return await readEach(
      ids,
      signal,
      async (id, signal) =>
        [...await this.#offsetsIn(id, signal)].flatMap(([group, offsets]) =>
          [...offsets].flatMap(([source, { offset, committedMs }]) => {
            const of = names.get(source)
            this.sources.add(source)
            return of == null ? [] : { group, of, offset, committedMs }
          })
        )
    )
  }

  async #offsetsIn (id: string, signal: AbortSignal): Promise<Offsets> {
    const stream = await this.#client.openPartition(id, { signal })
    const { end } = await stream.tail({ fresh: false, signal })
    const known = this.#known.get(id)
    const offsets = known?.end === end ? known.offsets : await readOffsets(stream, signal)
    this.#known.set(id, { end, offsets })

    return offsets
  }
}
