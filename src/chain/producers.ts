/** The producers that a segment hands over to the next one: the data of the blocks before the seal. */
import { checkPart, decoded } from './decoding.js'
import { Producers } from './pb/descriptor.pb.js'
import type { Producer } from './pb/descriptor.pb.js'

export { PRODUCERS_MAX } from './pb/options.pb.js'
export type { Producer as ProducerEntry } from './pb/descriptor.pb.js'

/** `part` counts from 0. */
export function encodeProducers (part: number, parts: number, producers: readonly Producer[]): Uint8Array {
  return Producers.encode({ part, parts, producers })
}

/** @throws {InvalidDescriptorError} */
export function decodeProducers (bytes: Uint8Array): Producers {
  const producers = decoded(() => Producers.decode(bytes))
  checkPart(producers.part, producers.parts)

  return producers
}
