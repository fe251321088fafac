import { expect } from 'chai'
import * as fc from 'fast-check'
import { writer } from 'protons-runtime'
import { ProtobufWriter } from '../../src/base/protobuf-writer.js'
import { wipeWorkingMemory } from '../../src/chain/packs/working-memory.js'

type Field = number | boolean | string | Uint8Array | Field[]
type AnyWriter = ProtobufWriter | ReturnType<typeof writer>

/** Lengths around those at which a varint grows, and at which a slab is full. */
const bytes = fc.tuple(fc.constantFrom(0, 120, 8_180, 16_376, 40_000), fc.nat(16), fc.nat(255))
  .map(([base, more, byte]) => new Uint8Array(base + more).fill(byte))
const { field } = fc.letrec<{ field: Field }>(tie => ({
  field: fc.oneof(
    { maxDepth: 3 },
    fc.maxSafeNat(),
    fc.nat(300),
    fc.boolean(),
    fc.string(),
    fc.string({ unit: 'binary' }),
    bytes,
    fc.array(tie('field'), { maxLength: 4 })
  )
}))

function write (output: AnyWriter, value: Field): void {
  if (Array.isArray(value)) {
    output.fork()
    value.forEach(inner => write(output, inner))
    output.ldelim()
  } else if (value instanceof Uint8Array) {
    output.bytes(value)
  } else if (typeof value === 'string') {
    output.string(value)
  } else if (typeof value === 'number') {
    output.uint64Number(value)
  } else {
    output.bool(value)
  }
}

function encoded (output: AnyWriter, fields: readonly Field[]): Uint8Array {
  fields.forEach(value => write(output, value))

  return output.finish()
}

describe('the writer of protobuf', () => {
  it("writes the same bytes as protons' writer, and later messages don't change earlier ones", async () => {
    await fc.assert(fc.property(fc.array(fc.array(field, { maxLength: 4 }), { maxLength: 4 }), messages => {
      const own = messages.map(fields => encoded(new ProtobufWriter(), fields))

      expect(messages.map((fields, at) => Buffer.compare(own[at]!, encoded(writer(), fields)))).to.deep
        .equal(messages.map(() => 0))
    }))
  })

  it('lets another message be written in the middle of one', () => {
    const outer = new ProtobufWriter().string('outer')
    const inner = new ProtobufWriter().string('inner').finish()

    expect(Buffer.from(outer.bytes(inner).finish()).toString()).to.equal('\x05outer\x06\x05inner')
  })

  it('writes no further message next to those from before an erasure', () => {
    const isNextTo = (first: Uint8Array, second: Uint8Array): boolean =>
      first.buffer === second.buffer && first.byteOffset + first.length === second.byteOffset
    wipeWorkingMemory()
    const first = encoded(new ProtobufWriter(), ['ada'])
    const second = encoded(new ProtobufWriter(), ['ada'])
    wipeWorkingMemory()

    expect(isNextTo(first, second)).to.equal(true)
    expect(isNextTo(second, encoded(new ProtobufWriter(), ['alan']))).to.equal(false)
  })
})
