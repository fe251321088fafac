import { expect } from 'chai'
import * as v from 'valibot'
import { SchemaError, verifyProof, verifySignature } from '../../src/api/index.js'
import { failureOf } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { CatenaryError } from '../../src/api/index.js'
import type { Client, Schema, StoreOptions, Stream, StreamRecord } from '../../src/api/surface.js'

/** It accepts a price as text, and returns it as a number, so a test sees whether the schema was applied. */
const schema = v.object({ price: v.pipe(v.string(), v.transform(Number)) })
/** The schema doesn't accept its own result, so a handle has to be told how to store that. */
const type = { schema, encode: ({ price }: { price: number }) => ({ price: String(price) }) }
const ONE = { key: 'ada', value: { price: '1' } }
const WRONG = { key: 'ada', value: { price: true } }

/** It hides its content from JSON, as Effect's `Redacted` does. */
class Secret {
  readonly #text: string

  constructor (text: string) {
    this.#text = text
  }

  get text (): string {
    return this.#text
  }

  toJSON (): string {
    return '<redacted>'
  }
}

function priceOf (block: StreamRecord<{ price: number } | null> | undefined): number | undefined {
  return block?.json()?.price
}

async function all<T> (items: AsyncIterable<T>): Promise<T[]> {
  const list = []
  for await (const item of items) {
    list.push(item)
  }

  return list
}

describe('the library, for a program in TypeScript', () => {
  let cluster: VirtualCluster
  let client: Client

  before(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.connect()
  })
  after(async () => {
    await cluster.stop()
  })

  it('checks and types every way of writing to a typed stream', async () => {
    const orders = await client.createStream('written', { keyIndex: true }, type)
    const writer = orders.writer()
    const refusals = await Promise.all([
      // @ts-expect-error -- the price must be text
      orders.append(WRONG),
      // @ts-expect-error -- the price must be text
      orders.partitions[0]!.append(WRONG, { id: 'one' }),
      // @ts-expect-error -- the price must be text
      writer.append(WRONG),
      // @ts-expect-error -- the price must be text
      writer.sink([WRONG]),
      // @ts-expect-error -- the price must be text
      orders.table().put('ada', WRONG.value),
      // @ts-expect-error -- the price must be text
      orders.table().update('ada', () => WRONG.value),
      // @ts-expect-error -- the price must be text
      client.transaction(tx => tx.append(orders, WRONG))
    ].map(failureOf))
    for (const err of refusals) {
      expect(err).to.be.instanceOf(SchemaError).and.include({ category: 'invalid' })
      expect((err as SchemaError).issues[0]).to.match(/^price: /)
    }

    await orders.append(ONE, { id: 'one' })
    await writer.sink([ONE])
    await orders.table().put('ada', ONE.value)
    await orders.table().update('ada', latest => ({ price: String(latest!.json().price + 1) }))
    await client.transaction(tx => tx.append(orders, ONE))
    await orders.table().delete('ada')
    expect((await all(orders.stream())).map(priceOf)).to.deep.equal([1, 1, 1, 2, 1, undefined])
  })

  it('applies the schema to every way of reading, and leaves other handles untyped', async () => {
    const orders = await client.createStream('read', { keyIndex: true, requireSignatures: true }, type)
    const { token } = await orders.append(ONE)
    await orders.lock()
    const view = await orders.table().view()
    const fetching = orders.group('next', { from: 'start' })
    const authors = [client.peerId]
    const blocks = [
      ...await all(orders.stream({ authors })),
      ...await all(orders.stream({ key: 'ada', authors })),
      ...await orders.poll({ authors }),
      await orders.fetch(token, { authors }),
      await orders.table().get('ada', { authors }),
      ...await all(orders.stream()),
      ...await all(orders.stream({ key: 'ada' })),
      ...(await all(orders.frames())).flatMap(batch => [...batch.records()]),
      ...await orders.poll(),
      ...await orders.longPoll(),
      ...await orders.fetchBatch({ from: token }),
      await (await orders.partitionOf(token)).fetch(token),
      await orders.table().get('ada', { proof: true }),
      ...await orders.table().getMany(['ada']),
      view.get('ada'),
      (await fetching.next())!.record
    ]
    await orders.group('one', { from: 'start' }).consume(({ record: block }) => blocks.push(block))
    await orders.group('many', { from: 'start' }).consumeBatch(([first]) => blocks.push(first!.record))
    for await (const delivery of orders.group('loop', { from: 'start' }).deliveries()) {
      blocks.push(delivery.record)
      await delivery.ack()
    }
    await Promise.all([view.close(), fetching.close()])

    expect(blocks.map(priceOf)).to.deep.equal(Array(19).fill(1))
    expect((await (await client.openStream('read')).fetch(token)).json()).to.deep.equal(ONE.value)
    expect(await client.openStream('read', type)).to.equal(orders)
  })

  it('applies the schema after a compaction, and in added partitions', async () => {
    const table = await client.createStream('compacted', { compact: true }, type)
    await Promise.all([table.append(ONE), table.append(ONE)])
    await table.compact()
    expect((await all(table.stream())).map(priceOf)).to.deep.equal([1])

    const grown = await client.createStream('grown', {}, type)
    await (await client.openStream('grown')).alter({ partitions: 2 })
    await grown.append(ONE, { partition: 1 })
    expect((await all(grown.stream())).map(priceOf)).to.deep.equal([1])
  })

  it('applies the schemas of both ends of a pipeline', async () => {
    const source = await client.createStream('source', {}, type)
    const target: Stream<number> = await client.createStream<number>('target', {}, { schema: v.number() })
    await source.append(ONE)
    await source.lock()
    await source.pipe(target, { name: 'add', map: block => ({ value: block.json()!.price + 1 }) })

    expect(await failureOf(source.pipe(target, { name: 'copy' }))).to.include({ name: 'PipelineStoppedError' })
    expect((await all(target.stream())).map(block => block.json())).to.deep.equal([2])
    await target.pipeline('add').verify<{ price: number }>({
      source,
      map: block => ({ value: block.json().price + 1 })
    })
  })

  it('reports a stored value that is wrong without quoting it, and returns null for the tombstone of an erasure', async () => {
    const orders = await client.createStream('mixed', { keyIndex: true }, type)
    await (await client.openStream('mixed')).append({ key: 'ada', value: '"a secret"' })
    await orders.eraseKey('ada')
    const [wrong, tombstone] = await all(orders.stream())

    expect(() => wrong!.json()).to.throw(SchemaError, /^(?!.*secret)/).that.includes({ category: 'failed', height: 0 })
    // @ts-expect-error -- the type shows that the value may be null
    expect(() => tombstone!.json().price).to.throw(TypeError)
  })

  it('takes a function as the schema, also for a stream of bytes, and refuses what a reader would refuse', async () => {
    await client.createStream('bytes')
    const numbers = await client.openStream('bytes', { schema: value => v.parse(v.number(), value) })
    const { token } = await numbers.append({ value: 0 })

    expect((await numbers.fetch(token)).json()).to.equal(0)
    expect(await failureOf(numbers.append({ value: Infinity }))).to.be.instanceOf(SchemaError)
  })

  it('returns the key, headers, value and date of read and proven blocks alike', async () => {
    const audit = await client.createStream('audit', { content: 'records' })
    const headers = [['type', 'old'], ['type', 'paid'], ['__proto__', null], ['raw', Uint8Array.of(255)]] as const
    const { token, timestamp } = await audit.append({ key: 'ada', headers, value: '[1]' })
    const { records: blocks } = await verifyProof(await audit.prove(token), verifySignature, { stream: audit.id })

    for (const block of [blocks[0]!, await audit.fetch(token)]) {
      expect([block.key(), block.text(), block.json<number[]>()]).to.deep.equal(['ada', '[1]', [1]])
      expect(Object.entries(block.headers())).to.deep.equal([['type', 'paid'], ['__proto__', ''], ['raw', '\ufffd']])
      expect(block.date.getTime()).to.equal(Math.floor(timestamp / 1000))
    }
  })

  it('never takes a typed value for a deletion, and deletes when it is asked to', async () => {
    const stream = await client.createStream('nulls', { keyIndex: true }, { schema: v.nullable(v.number()) })
    const refusals = await Promise.all([
      stream.append({ key: 'ada', value: null }),
      stream.append({ value: null }),
      stream.append({ key: 'ada', value: NaN }),
      stream.writer().append({ key: 'ada', value: null }),
      client.transaction(tx => tx.append(stream, { key: 'ada', value: null })),
      stream.append({ tombstone: true } as never),
      stream.append({ key: 'ada', value: 1, tombstone: true })
    ].map(failureOf))
    refusals.forEach(err => expect(err).to.include({ category: 'invalid' }))

    await client.transaction(tx => tx.append(stream, { key: 'ada', tombstone: true }))
    await stream.table().update('ada', () => null)
    expect((await all(stream.stream())).map(block => block.parts().value == null)).to.deep.equal([true, true])
  })

  it("stores the schema's result, with its defaults and without the fields that it removes", async () => {
    const full = v.object({ name: v.pipe(v.string(), v.trim()), count: v.optional(v.number(), 1), at: v.string() })
    const stream = await client.createStream<object>('results', {}, { schema: full })
    const { token } = await stream.append({ value: { secret: 'x', at: new Date(0), name: ' ada ' } }, { id: 'one' })
    const repeat = await stream.append({ value: { name: 'ada', at: new Date(0), count: undefined } }, { id: 'one' })

    expect((await stream.fetch(token)).text()).to.equal('{"name":"ada","count":1,"at":"1970-01-01T00:00:00.000Z"}')
    expect(repeat).to.include({ repeated: true })
  })

  it("never stores a predicate's verdict instead of the value", async () => {
    const isText = (value: unknown): boolean => typeof value === 'string'
    const stream = await client.createStream('verdicts', {}, { schema: isText })

    expect(await failureOf(stream.append({ value: 5 as never }))).to.include({ category: 'failed' })
    expect(await failureOf(stream.append({ value: true }))).to.include({ category: 'failed' })
    expect(await stream.poll()).to.deep.equal([])
  })

  it('refuses a value whose content JSON would lose, even if the schema accepts the rest', async () => {
    const stream = await client.createStream('lossy', {}, { schema: v.looseObject({}) })
    const others = [Promise.resolve(1), new Error('lost'), new URLSearchParams('a=1'), new Date(NaN), undefined]
    others.push(new Secret('lost') as never, { toJSON: () => 1 } as never, (() => 1) as never, 1n as never)
    for (const part of [NaN, Infinity, new Map([['a', 1]]), new Set([1]), ...others]) {
      expect(await failureOf(stream.append({ value: { parts: [part] } }))).to.be.instanceOf(SchemaError)
    }
  })

  let streams = 0

  /**
   * Writes a value in each way that a typed handle has. Returns what all of them have stored, or the category of the
   * error with which all of them have failed.
   */
  async function storedBy (options: StoreOptions<never> & { schema: Schema }, value: object): Promise<string> {
    const name = `stored-${streams++}`
    const target = await client.createStream<object>(name, { keyIndex: true }, options as { schema: Schema<object> })
    const source = await client.createStream(`${name}-source`, { content: 'records' })
    await source.append({ key: 'ada', value: JSON.stringify(value) })
    await source.lock()
    const record = { key: 'ada', value }
    const writes = [
      async () => await target.append(record),
      async () => await target.writer().append(record),
      async () => await client.transaction(tx => tx.append(target, record)),
      async () => await target.table().put('ada', value),
      async () => await target.table().update('new', () => value),
      async () => await source.pipe(target, { name: 'copy' }),
      async () => await source.pipe(target, { name: 'map', map: () => record })
    ]
    const outcomes: string[] = []
    for (const write of writes) {
      await write().catch((err: CatenaryError) => outcomes.push(((err.cause ?? err) as CatenaryError).category))
    }
    outcomes.push(...(await all(target.stream())).map(block => block.text()))

    expect(outcomes).to.deep.equal(writes.map(() => outcomes[0]))
    return outcomes[0]!
  }

  const converting = (convert: (text: string) => unknown): Schema =>
    v.object({ part: v.pipe(v.string(), v.transform(convert)) })

  it('removes the same fields in every way of writing, unless the handle stores the input', async () => {
    const schema = v.object({ name: v.string() })
    const value = { constructor: 'Lotus', name: 'Ada', password: 'secret' }

    expect(await storedBy({ schema }, value)).to.equal('{"name":"Ada"}')
    expect(await storedBy({ schema, store: 'input' }, value)).to.equal(JSON.stringify(value))
  })

  it("refuses a result that isn't plain JSON, or that the schema doesn't accept unchanged", async () => {
    const conversions = [(text: string) => new Secret(text), (text: string) => new Date(text), Number, BigInt]
    for (const convert of [...conversions, (text: string) => `${text}0`, (text: string) => [new Set(text)]]) {
      expect(await storedBy({ schema: converting(convert) }, { part: '2027' })).to.equal('failed')
    }
  })

  it("stores what encode returns, if a reader gets the schema's result from that", async () => {
    const schema = converting(text => new Secret(text))
    const value = { part: 'token', password: 'secret' }
    const encode = ({ part }: { part: Secret }): object => ({ part: part.text })
    const optional = v.object({ part: v.string(), password: v.optional(v.string()) })

    expect(await storedBy({ schema, encode }, value)).to.equal('{"part":"token"}')
    expect(await storedBy({ schema, encode: result => result }, value)).to.equal('failed')
    expect(await storedBy({ schema, encode: () => ({ part: 1 }) }, value)).to.equal('failed')
    expect(await storedBy({ schema: optional, encode: ({ part }) => ({ part }) }, value)).to.equal('failed')
  })

  it('refuses an encode after which a reader would get another value', async () => {
    const withDefault = v.object({ part: v.optional(v.string(), 'user') })
    const day = (date: Date): string => date.toISOString().slice(0, 10)
    const cases: Array<[Schema, (part: never) => unknown, string]> = [
      [withDefault, () => undefined, 'admin'],
      [converting(BigInt), (part: bigint) => String(Number(part)), '9007199254740993'],
      [converting(text => new Date(text)), day, '2030-01-31T10:00:00Z'],
      [converting(text => new Set(text)), (part: Set<string>) => Object.keys(part).join(''), 'ab'],
      [converting(text => new Map(Object.entries(text))), () => '', 'ab']
    ]
    for (const [schema, encodePart, part] of cases) {
      const encode = (result: { part: never }): object => ({ part: encodePart(result.part) })
      expect(await storedBy({ schema, encode }, { part }), part).to.equal('failed')
    }

    const dates = {
      schema: converting(text => new Date(text)),
      encode: ({ part }: { part: Date }) => ({ part: day(part) })
    }
    expect(await storedBy(dates, { part: '2030-01-31T00:00:00Z' })).to.equal('{"part":"2030-01-31"}')
  })

  it('has one handle for each way of storing, and refuses options that contradict each other', async () => {
    await client.createStream('handles')
    const ways = [{ schema }, { schema, store: 'input' as const }, type]
    const handles = await Promise.all([...ways, ...ways].map(async way => await client.openStream('handles', way)))
    const mistakes = [
      { ...type, store: 'input' },
      { encode: type.encode },
      { schema, store: 'all' },
      { schema: (value: unknown) => v.safeParse(schema, value), store: 'input' }
    ]

    expect(handles.map(handle => handles.indexOf(handle))).to.deep.equal([0, 1, 2, 0, 1, 2])
    for (const options of mistakes) {
      expect(await failureOf(client.openStream('handles', options as never))).to.include({ category: 'invalid' })
    }
  })

  it('refuses an update that would drop or change what its function has not seen', async () => {
    const plain = await client.createStream('versions', { keyIndex: true })
    const older = v.object({ visits: v.number(), items: v.optional(v.array(v.object({ name: v.string() }))) })
    const loose = v.looseObject({ visits: v.number() })
    const cents = v.object({ visits: v.number(), cents: v.pipe(v.number(), v.transform(amount => amount * 100)) })
    const lenient = v.object({ visits: v.number(), plan: v.fallback(v.optional(v.literal('free')), undefined) })
    const cases: Array<[StoreOptions & { schema: Schema }, string, string]> = [
      [{ schema: lenient }, '{"visits":1,"plan":"paid"}', 'drop the field plan,'],
      [{ schema: older }, '{"visits":1,"email":"a"}', 'drop the field email,'],
      [{ schema: older }, '{"visits":1,"items":[{"name":"a"},{"name":"b","size":2}]}', 'the field items.1.size,'],
      [{ schema: older, store: 'input' }, '{"visits":1,"email":"a"}', 'drop the field email,'],
      [{ schema: loose }, '{"visits":1,"constructor":"Lotus"}', 'drop the field constructor,'],
      [{ schema: loose }, '{"visits":1,"id":9007199254740993}', 'an integer beyond 2^53'],
      [{ schema: cents, store: 'input' }, '{"visits":1,"cents":1}', 'convert the fields again']
    ]
    for (const [options, stored, reason] of cases) {
      await plain.table().put('ada', stored)
      const table = (await client.openStream<object>('versions', options as { schema: Schema<object> })).table()
      const refusal = await failureOf(table.update('ada', latest => ({ ...latest!.json(), visits: 2 })))

      expect(refusal.message).to.contain(reason)
      expect((await plain.table().get('ada'))!.text()).to.equal(stored)
    }
  })

  it('refuses an update that adds to a list from which its schema has removed an item', async () => {
    const schema = v.pipe(v.array(v.string()), v.filterItems(tag => tag !== 'newer'))
    const plain = await client.createStream('tags', { keyIndex: true })
    await plain.table().put('ada', '["known","newer"]')
    const table = (await client.openStream('tags', { schema })).table()
    const refusal = await failureOf(table.update('ada', latest => [...latest!.json(), 'added']))

    expect(refusal.message).to.contain('drop the field 1,')
  })

  it("lets an update remove a field that it has seen, and replace a value that it can't read", async () => {
    const plain = await client.createStream('removals', { keyIndex: true })
    const table = (await client.openStream('removals', { schema: v.looseObject({ visits: v.number() }) })).table()
    for (const stored of ['{"visits":1,"email":"a"}', '{"email":"a"}', 'not JSON']) {
      await plain.table().put('ada', stored)
      await table.update('ada', () => ({ visits: 2 }))

      expect((await table.get('ada'))!.text()).to.equal('{"visits":2}')
    }
  })

  it('copies a value that the schema leaves unchanged byte for byte, and never rounds an integer', async () => {
    const source = await client.createStream('numbers', { content: 'records' })
    const target = await client.createStream('ids', {}, { schema: v.object({ id: v.number() }) })
    await source.append({ key: 'a', headers: { type: 'new' }, value: '{"id":1,"password":"secret"}' })
    await source.append({ key: 'a', value: null })
    await source.append({ key: 'b', value: '{ "id": 9007199254740993 }' })
    await source.append({ key: 'c', value: '{"id":9007199254740993,"password":"secret"}' })
    const stop = await failureOf(source.pipe(target, { name: 'copy' }))
    const copies = (await all(target.stream())).map(block => [block.key(), block.headers().type, block.text()])

    expect(stop.message).to.contain('an integer beyond 2^53')
    expect(copies).to.deep.equal([
      ['a', 'new', '{"id":1}'],
      ['a', undefined, ''],
      ['b', undefined, '{ "id": 9007199254740993 }']
    ])
  })

  it('blames the value if a transformation throws, and the program if the schema is asynchronous', async () => {
    const likeZod = (message: string): Schema => {
      const parse = (): never => expect.fail(message)
      const zod = { parse, '~standard': { version: 1 as const, vendor: 'zod', validate: async () => parse() } }
      return zod
    }
    await client.createStream('throwing')
    const cases: Array<[Schema, string]> = [
      [v.pipe(v.string(), v.transform(text => BigInt(text))), 'invalid'],
      [likeZod('Cannot convert'), 'invalid'],
      [likeZod('Encountered Promise during synchronous parse. Use .parseAsync() instead.'), 'failed'],
      [v.objectAsync({}), 'failed']
    ]
    for (const [schema, category] of cases) {
      const stream = await client.openStream('throwing', { schema: schema as Schema<string> })
      expect(await failureOf(stream.append({ value: 'a' }))).to.include({ category })
    }
  })

  it('appends a tombstone that was read', async () => {
    const stream = await client.createStream('tombstones', { content: 'records' })
    const first = await stream.fetch((await stream.append({ key: 'ada', value: null })).token)
    const second = await stream.fetch((await stream.append(first.parts())).token)

    expect([...second.data]).to.deep.equal([...first.data])
  })

  it("gives each of the caller's mistakes the category invalid, and changes nothing", async () => {
    const stream = await client.createStream('mistakes', { keyIndex: true })
    const typed = await client.openStream('mistakes', type)
    const { token } = await stream.append({ key: 'ada', value: 'one' })
    const { data } = await stream.fetch(token)
    const ms = Date.UTC(2030, 0)
    const mistakes = [
      stream.fetch('nonsense'),
      stream.append({ key: 'ada', value: undefined }),
      stream.append({ value: new Uint8Array(9 << 20) }),
      stream.append(255 as never),
      client.transaction(tx => tx.append(stream, { key: 'ada', value: undefined })),
      client.createStream('no spaces'),
      client.openStream('mistakes', { schema: {} as never }),
      typed.append({ key: 'ada' } as never),
      typed.append(data as never)
    ]
    const times = [
      all(stream.stream({ from: ms })),
      all(stream.stream({ from: ms * 1000, follow: true })),
      all(stream.batches({ until: ms })),
      all(stream.stream({ key: 'ada', from: ms })),
      all(stream.table().watch({ from: ms })),
      stream.group('late', { from: ms }).create(),
      stream.verify({ from: ms }),
      stream.trim({ before: ms })
    ]
    const errors = await Promise.all([...mistakes, ...times].map(failureOf))

    for (const [index, err] of errors.entries()) {
      expect(err, err.message).to.include({ category: 'invalid' })
      expect(err.message.includes('pass a Date'), err.message).to.equal(index >= mistakes.length)
    }
    expect((await all(stream.stream())).map(block => block.token)).to.deep.equal([token])
    expect(await failureOf(client.openStream('absent'))).to.include({ category: 'missing' })
    expect(await failureOf(client.createStream('mistakes'))).to.include({ category: 'conflict' })
  })
})
