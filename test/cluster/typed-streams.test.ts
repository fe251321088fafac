import { expect } from 'chai'
import * as v from 'valibot'
import { SchemaError, verifyProof, verifySignature } from '../../src/api/index.js'
import { failureOf } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Client, Schema, Stream, StreamBlock } from '../../src/api/surface.js'

/** It accepts a price as text, and returns it as a number, so a test sees whether the schema was applied. */
const schema = v.object({ price: v.pipe(v.string(), v.transform(Number)) })
const ONE = { key: 'ada', value: { price: '1' } }
const WRONG = { key: 'ada', value: { price: true } }

function priceOf (block: StreamBlock<{ price: number } | null> | undefined): number | undefined {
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
    const orders = await client.createStream('written', { keyIndex: true }, { schema })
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
    const orders = await client.createStream('read', { keyIndex: true, requireSignatures: true }, { schema })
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
      ...(await all(orders.frames())).flatMap(batch => [...batch.blocks()]),
      ...await orders.poll(),
      ...await orders.longPoll(),
      ...await orders.fetchBatch({ from: token }),
      await (await orders.partitionOf(token)).fetch(token),
      await orders.table().get('ada', { proof: true }),
      ...await orders.table().getMany(['ada']),
      view.get('ada'),
      (await fetching.next())!.block
    ]
    await orders.group('one', { from: 'start' }).consume(({ block }) => blocks.push(block))
    await orders.group('many', { from: 'start' }).consumeBatch(([first]) => blocks.push(first!.block))
    for await (const delivery of orders.group('loop', { from: 'start' }).deliveries()) {
      blocks.push(delivery.block)
      await delivery.ack()
    }
    await Promise.all([view.close(), fetching.close()])

    expect(blocks.map(priceOf)).to.deep.equal(Array(19).fill(1))
    expect((await (await client.openStream('read')).fetch(token)).json()).to.deep.equal(ONE.value)
    expect(await client.openStream('read', { schema })).to.equal(orders)
  })

  it('applies the schema after a compaction, and in added partitions', async () => {
    const table = await client.createStream('compacted', { compact: true }, { schema })
    await Promise.all([table.append(ONE), table.append(ONE)])
    await table.compact()
    expect((await all(table.stream())).map(priceOf)).to.deep.equal([1])

    const grown = await client.createStream('grown', {}, { schema })
    await (await client.openStream('grown')).alter({ partitions: 2 })
    await grown.append(ONE, { partition: 1 })
    expect((await all(grown.stream())).map(priceOf)).to.deep.equal([1])
  })

  it('applies the schemas of both ends of a pipeline', async () => {
    const source = await client.createStream('source', {}, { schema })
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
    const orders = await client.createStream('mixed', { keyIndex: true }, { schema })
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
    const { blocks } = await verifyProof(await audit.prove(token), verifySignature, { stream: audit.id })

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
    expect((await all(stream.stream())).map(block => block.record().value == null)).to.deep.equal([true, true])
  })

  it("stores the schema's result, and keeps the given type of a converted field", async () => {
    const full = v.object({ ...schema.entries, name: v.pipe(v.string(), v.trim()), count: v.optional(v.number(), 1) })
    const stream = await client.createStream('results', {}, { schema: full })
    const value = { secret: 'x', name: ' ada ', price: '2' }
    const { token } = await stream.append({ value }, { id: 'one' })

    expect((await stream.fetch(token)).text()).to.equal('{"price":"2","name":"ada","count":1}')
    expect(await stream.append({ value: { price: '2', name: 'ada' } }, { id: 'one' })).to.include({ repeated: true })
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
    const others = [Promise.resolve(1), new Error('lost'), new URLSearchParams('a=1'), new Date(NaN)]
    for (const part of [NaN, Infinity, new Map([['a', 1]]), new Set([1]), ...others]) {
      expect(await failureOf(stream.append({ value: { parts: [part] } }))).to.be.instanceOf(SchemaError)
    }
  })

  async function storedBy (schema: Schema, value: object): Promise<string> {
    const stream = await client.createStream('stored', {}, { schema: schema as Schema<object>, ifExists: 'open' })
    const { token } = await stream.append({ value })

    return (await stream.fetch(token)).text()
  }

  it("never loses a field that the schema converts to something that JSON can't hold", async () => {
    class Amount {
      readonly #text: string

      constructor (text: string) {
        this.#text = text
      }

      get text (): string {
        return this.#text
      }
    }
    const conversions: Array<(text: string) => unknown> = [
      text => new Amount(text),
      text => [new URLSearchParams(text)],
      text => new Date(text),
      Number
    ]
    for (const convert of conversions) {
      const converting = v.object({ part: v.nullable(v.pipe(v.any(), v.transform(convert))) })
      expect(await storedBy(converting, { part: 'a=b', secret: 1 })).to.equal('{"part":"a=b"}')
    }
    const whole = v.pipe(v.record(v.string(), v.string()), v.transform(fields => new URLSearchParams(fields)))
    expect(await failureOf(storedBy(whole, { a: 'b' }))).to.include({ category: 'failed' })
  })

  it("doesn't store a field that the schema blanks because it converts another field", async () => {
    const blanking = v.object({ ...schema.entries, card: v.pipe(v.unknown(), v.transform(() => null)) })

    for (const validator of [blanking, (value: unknown) => v.parse(blanking, value)]) {
      expect(await storedBy(validator, { price: '1', card: 'secret' })).to.equal('{"price":"1","card":null}')
    }
  })

  it("doesn't store the removed fields of an object that the schema converts to another type", async () => {
    const user = v.object({ login: v.string() })
    const login = v.pipe(user, v.transform(({ login }) => login))
    const count = v.pipe(v.array(user), v.transform(({ length }) => length))
    const ada = { login: 'ada', password: 'secret' }

    expect(await failureOf(storedBy(v.object({ user: login }), { user: ada }))).to.include({ category: 'failed' })
    expect(await failureOf(storedBy(count, [ada]))).to.include({ category: 'failed' })
  })

  it('leaves the default of a converted field to the readers', async () => {
    const defaults = v.object({ price: v.optional(schema.entries.price, '3'), count: v.optional(v.number(), 1) })

    expect(await storedBy(defaults, {})).to.equal('{"count":1}')
  })

  it('refuses to write with a schema that would transform a value again', async () => {
    const cents = v.pipe(v.number(), v.transform(amount => amount * 100))
    const plain = await client.createStream('cents', { keyIndex: true }, { schema: v.object({ cents }) })
    const mixed = await client.openStream('cents', { schema: v.object({ ...schema.entries, cents }) })

    expect(await failureOf(plain.table().update('ada', () => ({ cents: 1 })))).to.include({ category: 'failed' })
    expect(await failureOf(mixed.append({ value: { price: '1', cents: 1 } }))).to.include({ category: 'failed' })
    expect(await plain.poll()).to.deep.equal([])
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
    const second = await stream.fetch((await stream.append(first.record())).token)

    expect([...second.data]).to.deep.equal([...first.data])
  })

  it("gives each of the caller's mistakes the category invalid, and changes nothing", async () => {
    const stream = await client.createStream('mistakes', { keyIndex: true })
    const typed = await client.openStream('mistakes', { schema })
    const { token } = await stream.append({ key: 'ada', value: 'one' })
    const { data } = await stream.fetch(token)
    const ms = Date.UTC(2030, 0)
    const mistakes = [
      stream.fetch('nonsense'),
      stream.append({ key: 'ada', value: undefined }),
      stream.append({ value: new Uint8Array(9 << 20) }),
      stream.append(Uint8Array.of(255)),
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
