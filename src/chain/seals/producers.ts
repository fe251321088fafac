/** The producers that a segment hands over to the next one: the data of the blocks before the seal. */
import { InvalidDescriptorError } from '../../base/errors.js'
import { decoded } from './decoding.js'
import { Producers } from '../pb/descriptor.pb.js'
import type { Producer } from '../pb/descriptor.pb.js'

export { PRODUCERS_MAX } from '../pb/options.pb.js'
export type { Producer as ProducerEntry } from '../pb/descriptor.pb.js'

/** `part` counts from 0. */
export function encodeProducers (part: number, parts: number, producers: readonly Producer[]): Uint8Array {
  return Producers.encode({ part, parts, producers })
}

/** @throws {InvalidDescriptorError} */
export function decodeProducers (bytes: Uint8Array): Producers {
  const producers = decoded(() => Producers.decode(bytes))
  if (producers.part >= producers.parts) {
    throw new InvalidDescriptorError(`part ${producers.part} is not one of ${producers.parts}`)
  }

  return producers
}
