/** Builds Kafka messages whose values depend on the names of their fields, so that their bytes show each position. */
import { createHash } from 'node:crypto'
import { hasVersion } from '../../../src/features/kafka/wire/schema.js'
import type { Struct, Wire } from '../../../src/features/kafka/wire/schema.js'

/**
 * - `full`: every field has a value.
 * - `nulls`: the same, but every field that may be null is null.
 * - `sparse`: only arrays of structures are set, so that all other fields have their defaults.
 * - `empty`: no field is set.
 */
export type Filling = 'full' | 'nulls' | 'sparse' | 'empty'

export interface SampleOptions {
  readonly version: number
  readonly filling: Filling
  /** Records are one piece in a request, and a list of pieces in a response. */
  readonly side: 'request' | 'response'
}

/** Returns a message with those untagged fields that its version has. */
export function sampleOf ({ untagged }: Struct, options: SampleOptions): Record<string, unknown> {
  const { version, filling } = options
  const fields = untagged.filter(({ versions, wire }) => {
    const hasStructs = wire.kind === 'array' && wire.item.kind === 'struct'
    return hasVersion(versions, version) && filling !== 'empty' && (filling !== 'sparse' || hasStructs)
  })

  return Object.fromEntries(fields.map(({ name, wire, nullable }) => [
    name,
    filling === 'nulls' && hasVersion(nullable, version) ? null : valueOf(name, wire, options)
  ]))
}

function valueOf (name: string, wire: Wire, options: SampleOptions): unknown {
  const hash = createHash('sha256').update(name).digest()
  switch (wire.kind) {
    case 'int':
      return hash.readIntBE(0, Math.min(wire.bytes, 6))
    case 'float64':
      return hash.readInt32BE() / 4
    case 'bool':
      return hash[0]! % 2 === 0
    case 'string':
      return hash.toString('hex', 0, 1)
    case 'uuid':
      return hash.toString('hex', 0, 16)
    case 'bytes':
      return hash.subarray(0, 3)
    case 'records':
      return options.side === 'request' ? hash.subarray(0, 3) : [hash.subarray(0, 1), hash.subarray(1, 3)]
    case 'array':
      return [valueOf(name, wire.item, options)]
    case 'struct':
      return sampleOf(wire, options)
  }
}
