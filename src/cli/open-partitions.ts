import { StreamNotFoundError } from '../base/errors.js'
import type { Client, Stream } from '../client/index.js'

/** Opens the stream with this name or, if there is none, a Kafka topic's streams `name/0`, `name/1` and so on. */
export async function openPartitions (client: Client, name: string, signal: AbortSignal): Promise<Stream[]> {
  try {
    return [await client.openStream(name, { signal })]
  } catch (err) {
    const numberOf = (listed: { readonly name: string }): string => listed.name.slice(name.length + 1)
    const partitions = err instanceof StreamNotFoundError
      ? (await client.listStreams({ signal })).filter(listed =>
        listed.name.startsWith(`${name}/`) && /^\d+$/.test(numberOf(listed))
      )
      : []
    if (partitions.length === 0) {
      throw err
    }
    partitions.sort((a, b) => Number(numberOf(a)) - Number(numberOf(b)))

    return await Promise.all(partitions.map(async ({ stream }) => await client.openStream(stream, { signal })))
  }
}
