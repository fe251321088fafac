/** Compares the generated codecs with protobufjs, and violates each check that a `.proto` file declares. */
import { expect } from 'chai'
import { ProtocolError, UpgradeNeededError } from '../../src/base/errors.js'
import { strictly } from '../../src/base/level.js'
import { Settings } from '../../src/chain/pb/descriptor.pb.js'
import { AdminCall, ChangeStreamRequest, ListPage, TrimStreamRequest } from '../../src/protocols/admin/admin.pb.js'
import { ObserveResult } from '../../src/protocols/observe/observe.pb.js'
import { uncheckedMessage } from '../unchecked-message.js'
import { isVariant, MESSAGES } from './message-samples.js'
import { someId } from './world.js'
import type protobuf from 'protobufjs'

const LENGTHS: Readonly<Record<string, number>> = {
  StreamId: 32,
  SegmentId: 32,
  ActiveSegmentId: 32,
  Hash: 32,
  Hashes: 32,
  Hex128: 16,
  Hex256: 32
}

function maxOf (field: protobuf.Field): number | undefined {
  const limit = field.getOption('(max)') as string | undefined

  return limit == null ? undefined : field.root.lookupEnum('Limit').values[limit]
}

/** Returns the values that a field must reject, except for lists that are too long. */
function invalidValues (field: protobuf.Field): unknown[] {
  const [as, max] = [String(field.getOption('(as)')), maxOf(field)]
  const length = LENGTHS[as]
  const isText = field.type === 'string'
  const items = [
    ...length == null ? [] : [Buffer.alloc(length - 1), Buffer.alloc(length + 1)],
    ...field.type === 'uint64' ? [2n ** 53n, 2n ** 64n - 1n] : [],
    ...field.getOption('(choices)') == null ? [] : [isText ? 'unknown' : 99],
    ...as === 'DelayMs' ? [2 ** 31] : [],
    ...as === 'NonEmpty' ? [''] : [],
    ...as === 'NodeName' ? ['\u001b[2J'] : []
  ]
  if (field.repeated) {
    return items.map(item => [item])
  }
  const isRequired = field.resolvedType != null && field.partOf == null

  return [
    ...items,
    ...max == null || field.getOption('(clamp)') === true ? [] : [isText ? 'x'.repeat(max + 1) : max + 1],
    ...isRequired ? [undefined] : []
  ]
}

describe('the generated codecs', () => {
  for (const path of new Set(MESSAGES.map(({ path }) => path))) {
    const messages = MESSAGES.filter(message => message.path === path)

    it(`of ${path} read and write every field like protobufjs`, () => {
      for (const { codec, samples, encode, decode } of messages) {
        for (const bytes of samples.map(encode)) {
          expect(decode(codec.encode(codec.decode(bytes))), codec.name).to.deep.equal(decode(bytes))
        }
      }
    })

    it(`of ${path} reject every value that it declares invalid, and name the field`, () => {
      for (const { type, codec, samples, encode } of messages) {
        for (const field of type.fieldsArray) {
          const sample = samples.find(sample => field.name in sample)!
          const label = `${type.name}.${field.name}`
          const invalid = invalidValues(field).map(value => encode({ ...sample, [field.name]: value }))
          const max = maxOf(field)
          if (field.repeated && max != null) {
            // a list is the sum of its occurrences, and copying one is much faster than encoding so many items
            const [first] = sample[field.name] as unknown[]
            const item = encode({ [field.name]: [first] })
            const items = Buffer.alloc((max + 1) * item.length, item)
            invalid.push(Buffer.concat([encode({ ...sample, [field.name]: [] }), items]))
          }
          for (const bytes of invalid) {
            expect(() => codec.decode(bytes), label).to.throw(ProtocolError, label)
          }
        }
      }
    })
  }

  it('limit every list of a protocol, except those that only the size of a response limits', () => {
    const unlimited = MESSAGES.filter(({ path }) => /^(protocols|features\/\w+\/protocol)\//.test(path)).flatMap((
      { type }
    ) => type.fieldsArray).filter(field => field.repeated && maxOf(field) == null)

    expect(unlimited.map(({ fullName }) => fullName)).to.have.members([
      '.catenary.DeadLetterList.deadLetters',
      '.catenary.GroupMemberList.members'
    ])
  })

  it('reduce a string or a number that is over its limit, if that is declared', () => {
    const clamped = MESSAGES.flatMap(message =>
      message.type.fieldsArray.filter(field => !field.repeated && field.getOption('(clamp)') === true)
        .map(field => ({ ...message, field, max: maxOf(field)! }))
    )

    expect(clamped).to.not.be.empty
    for (const { codec, samples, encode, field, max } of clamped) {
      const valueOf = (size: number): unknown => field.type === 'string' ? 'x'.repeat(size) : size
      expect(codec.decode(encode({ ...samples[0], [field.name]: valueOf(max + 1) })))
        .to.have.property(field.name, valueOf(max))
    }
  })

  it('require exactly one field of a oneof', () => {
    const unions = MESSAGES.filter(({ type }) => type.fieldsArray.some(isVariant))

    expect(unions).to.not.be.empty
    for (const { type, codec, samples, encode } of unions) {
      const { name } = type.fieldsArray.find(isVariant)!
      const twice = Buffer.concat([encode(samples[0]!), encode(samples.at(-1)!)])
      expect(() => codec.decode(encode({ ...samples[0], [name]: undefined }))).to.throw(ProtocolError, 'is missing')
      expect(() => codec.decode(twice)).to.throw(ProtocolError, 'more than once')
    }
  })

  it('skip unknown fields, but not known ones of another wire type', () => {
    const request = { stream: someId(1), before: 7 }
    const bytes = TrimStreamRequest.encode(request)

    expect(TrimStreamRequest.decode(Uint8Array.of(0x78, 1, ...bytes, 0x72, 1, 0))).to.deep.equal(request)
    expect(() => TrimStreamRequest.decode(Uint8Array.of(...bytes, 0x12, 1, 9)))
      .to.throw(ProtocolError, 'TrimStreamRequest.before has the wrong wire type')
  })

  it('reject an unknown field at any depth of a strict message or a request, and name an unknown call', () => {
    const unknown = Uint8Array.of(0xa0, 0x06, 1)
    const strict = MESSAGES.filter(({ codec }) => codec.isStrict)

    expect(strict.map(({ codec }) => codec.name)).to.include.members(['Descriptor', 'Seal', 'GroupBlock', 'KeyedBlock'])
    for (const { codec, samples, encode } of strict) {
      expect(() => codec.decode(Buffer.concat([encode(samples[0]!), unknown])))
        .to.throw(UpgradeNeededError, `field 100 of ${codec.name}`)
    }
    expect(() => strictly(() => AdminCall.decode(Uint8Array.of(0x12, unknown.length, ...unknown))))
      .to.throw(UpgradeNeededError, 'field 100 of ListPage')
    expect(() => strictly(() => AdminCall.decode(unknown))).to.throw(UpgradeNeededError, 'field 100 of AdminCall')
  })

  it('reject a field that is cut off, or that reaches beyond its message', () => {
    const page = ListPage.encode({ after: someId(1) })

    expect(() => ListPage.decode(page.subarray(0, -1))).to.throw(ProtocolError, "ListPage can't be decoded")
    expect(() => TrimStreamRequest.decode(Uint8Array.of(0x10, 0x80))).to.throw(ProtocolError, 'not a valid varint')
    expect(() => AdminCall.decode(Uint8Array.of(0x12, page.length - 1, ...page)))
      .to.throw(ProtocolError, 'ListPage ends in the middle of a field')
    expect(() => AdminCall.decode(Uint8Array.of(0x12, page.length + 1, ...page)))
      .to.throw(ProtocolError, 'AdminCall.listStreams is longer than')
  })

  it("reject a series whose values don't match its intervals", () => {
    const series = { endMs: 60, everyMs: 30, count: 1, values: new Map([['a', Float32Array.of(1)]]) }

    for (const change of [{ endMs: 61 }, { everyMs: 0 }, { count: 2 }]) {
      expect(() => ObserveResult.decode(ObserveResult.encode({ metrics: { ...series, ...change } })))
        .to.throw(ProtocolError, "don't match its intervals")
    }
  })
})

describe('a change of settings', () => {
  const unchecked = uncheckedMessage('protocols/admin/admin.proto', 'ChangeStreamRequest')

  it('names exactly the given settings, also those that return to their default', () => {
    const bytes = ChangeStreamRequest.encode({
      stream: someId(1),
      change: { replication: 5, erasable: false, durability: undefined }
    })

    expect(ChangeStreamRequest.decode(bytes).change).to.deep.equal({ replication: 5, erasable: undefined })
  })

  it('is rejected if it names a fixed or unknown setting', () => {
    expect(Object.values(Settings.fields)).to.include.members(['name', 'content'])
    for (const setting of ['name', 'content', '__proto__']) {
      const bytes = unchecked.encode({ stream: Buffer.alloc(32), change: { settings: {}, mask: [setting] } })
      expect(() => ChangeStreamRequest.decode(bytes)).to.throw(ProtocolError, 'not a setting that can be changed')
    }
  })
})
