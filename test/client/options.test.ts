import { expect } from 'chai'
import { formatToken } from '../../src/chain/index.js'
import { InvalidArgumentError, InvalidTokenError } from '../../src/base/errors.js'
import { recordBytesMax, Client, toLines, toRecords } from '../../src/api/surface.js'
import { FakeConnector } from './fake-node.js'
import { appendNumbers, collect, numbers, rejection, setup, text } from './support.js'
import type { Client as ClientType, ClientOptions, Stream } from '../../src/api/surface.js'
import type { Setup } from './support.js'

const NUMBERS = [Number.NaN, 1.5, -1, '1', null]
const TIMES = [...NUMBERS, Number.POSITIVE_INFINITY, 2 ** 31]
const FLAGS = ['true', 1, null]
const SIGNALS = [new AbortController(), true, null]
const TOKEN = formatToken(new Uint8Array(32), new Uint8Array(32))
const TOKENS = ['', 'token', TOKEN.slice(1), 7, null]

/** of each call, what each of its options may not be */
const calls: ReadonlyArray<
  {
    readonly name: string,
    readonly call: (stream: Stream, client: ClientType, options: never) => unknown,
    readonly wrong: Record<string, readonly unknown[]>,
    readonly needed?: object
  }
> = [
  {
    name: 'append',
    call: async (stream, _, options) => stream.append(Buffer.from('x'), options),
    wrong: {
      ack: ['majority', 'ALL', 1, null],
      ackTimeoutMs: [...TIMES, 0],
      expectTail: TOKENS,
      proof: FLAGS,
      signal: SIGNALS
    }
  },
  {
    name: 'writer',
    call: (stream, _, options) => stream.writer(options),
    wrong: {
      ack: ['majority', null],
      ackTimeoutMs: TIMES,
      lingerMs: TIMES,
      compression: ['lz4', null],
      batchBytes: [...NUMBERS, 0],
      inFlightBytes: [...NUMBERS, 0],
      name: ['', 'x'.repeat(256), '\udc00', 5, null],
      lastSequence: [...NUMBERS, 2 ** 53],
      deadlineMs: TIMES,
      answerTimeoutMs: TIMES,
      onAck: ['log', null]
    }
  },
  { name: 'info', call: async (stream, _, options) => stream.pipeline('p').info(options), wrong: { signal: SIGNALS } },
  {
    name: 'delete',
    call: async (stream, _, options) => stream.pipeline('p').delete(options),
    wrong: { signal: SIGNALS }
  },
  { name: 'flush', call: async (stream, _, options) => stream.writer().flush(options), wrong: { signal: ['now'] } },
  ...['stream', 'frames'].map(name => ({
    name,
    call: (stream: Stream, _: unknown, options: never) => stream[name as 'stream'](options),
    wrong: {
      from: ['beginning', '', 'token', TOKEN.slice(1), null, Number.NaN, 1.5, -1, new Date(Number.NaN), new Date(-1)],
      after: ['start', 3, ...TOKENS],
      last: NUMBERS,
      until: NUMBERS,
      follow: FLAGS,
      limit: NUMBERS,
      fresh: FLAGS,
      node: ['node-1', '', 1],
      signal: SIGNALS
    }
  })),
  {
    name: 'poll',
    call: async (stream, _, options) => stream.poll(options),
    wrong: { after: ['start', 3, ...TOKENS], limit: [...NUMBERS, 0], fresh: FLAGS, signal: SIGNALS }
  },
  {
    name: 'longPoll',
    call: async (stream, _, options) => stream.longPoll(options),
    wrong: { after: TOKENS, limit: [...NUMBERS, 0], fresh: FLAGS, waitMs: TIMES, signal: SIGNALS }
  },
  {
    name: 'fetchBatch',
    call: async (stream, _, options) => stream.fetchBatch(options),
    needed: { from: TOKEN },
    wrong: { from: [undefined, 5, ...TOKENS], to: [5, ...TOKENS], limit: [...NUMBERS, 0], signal: SIGNALS }
  },
  { name: 'tail', call: async (stream, _, options) => stream.tail(options), wrong: { fresh: FLAGS, signal: SIGNALS } },
  {
    name: 'verify',
    call: async (stream, _, options) => stream.verify(options),
    wrong: {
      from: ['begin', -1, new Date(Number.NaN)],
      to: ['end', ...NUMBERS, ...TOKENS.filter(token => token !== 7)],
      signal: SIGNALS,
      onProgress: ['x', {}]
    }
  },
  {
    name: 'prove',
    call: async (stream, _, options) => stream.prove(options),
    needed: { height: 0 },
    wrong: {
      height: [undefined, ...NUMBERS],
      count: NUMBERS,
      receipt: [null, {}, 'receipt'],
      token: TOKENS,
      timestamp: NUMBERS,
      provisional: FLAGS,
      signal: SIGNALS
    }
  },
  { name: 'fetch', call: async (stream, _, options) => stream.fetch(TOKEN, options), wrong: { signal: SIGNALS } },
  { name: 'fetch', call: async (_, client, options) => client.fetch(TOKEN, options), wrong: { signal: SIGNALS } },
  { name: 'heightAt', call: async (stream, _, options) => stream.heightAt(5, options), wrong: { signal: SIGNALS } },
  { name: 'heightOf', call: async (stream, _, options) => stream.heightOf(5, options), wrong: { signal: SIGNALS } },
  { name: 'info', call: async (stream, _, options) => stream.info(options), wrong: { signal: SIGNALS } },
  { name: 'lock', call: async (stream, _, options) => stream.lock(options), wrong: { signal: SIGNALS } },
  {
    name: 'createStream',
    call: async (_, client, options) => client.createStream('other', {}, options),
    wrong: { signal: SIGNALS }
  },
  {
    name: 'createStream',
    call: async (_, client, options) => client.createStream('other', options),
    wrong: {
      replication: [0, 10, ...NUMBERS],
      segmentBytes: [64 * 1024 - 1, 2 ** 30 + 1, ...NUMBERS],
      batchBytesMax: [0, 1024 * 1024 + 1, ...NUMBERS],
      durability: ['none', null],
      compression: ['gzip', null],
      writers: ['*', [''], ['**'], [undefined]],
      readers: [null, [7]],
      admins: [{}, ['somebody']]
    }
  },
  {
    name: 'openStream',
    call: async (_, client, options) => client.openStream('orders', options),
    wrong: { signal: SIGNALS }
  },
  { name: 'listStreams', call: async (_, client, options) => client.listStreams(options), wrong: { signal: SIGNALS } },
  { name: 'status', call: async (_, client, options) => client.status(options), wrong: { signal: SIGNALS } },
  {
    name: 'scrub',
    call: async (_, client, options) => client.scrub(options),
    wrong: { nodes: ['all', [1], null], onProgress: [1], signal: SIGNALS }
  },
  {
    name: 'Client',
    call: (_, { peers }, options) => new Client(new FakeConnector(other.cluster), { peers, ...options as object }),
    wrong: {
      peers: [
        undefined,
        [],
        '/ip4/127.0.0.1/tcp/1',
        ['/ip4/127.0.0.1/tcp/1'],
        [{}],
        [{ peerId: 'x', addresses: [] }],
        [null],
        [7]
      ],
      requestTimeoutMs: [...TIMES, 0],
      deadlineMs: [...TIMES, 0],
      backoff: [null, 5, { firstMs: -1 }, { maxMs: Number.NaN }, { mostMs: 5 }],
      clock: [null, {}, Date]
    }
  }
]
let other: Setup

describe('every call of a client', () => {
  let all: Setup

  before(async () => {
    other = await setup()
  })
  after(async () => other.client.close())
  beforeEach(async () => {
    all = await setup()
  })
  afterEach(async () => all.client.close())

  const refusal = async (call: () => unknown): Promise<Error> => rejection((async () => call())())

  for (const { name, call, wrong, needed } of calls) {
    it(`${name} rejects invalid options by name, before it sends a request (${Object.keys(wrong).join(', ')})`, async () => {
      const asked = (): unknown[] =>
        all.cluster.nodes.map(({ lookups, reads, requests }) => [lookups, reads.length, requests.length])
      const before = asked()
      for (const [option, values] of Object.entries(wrong)) {
        for (const value of values) {
          const error = await refusal(() => call(all.stream, all.client, { ...needed, [option]: value } as never))
          expect(error, `${option}: ${String(value)}`).to.be.instanceOf(InvalidArgumentError)
          expect(error.message).to.match(new RegExp(`^${name}: ${option}\\b`))
        }
      }

      for (const options of ['options', 5, null, []]) {
        if (name !== 'Client' && name !== 'prove') {
          expect((await refusal(() => call(all.stream, all.client, options as never))).message).to.contain(
            `${name}: its options are`
          )
        }
      }
      const [known = ''] = Object.keys(wrong)
      const misspelt = `${known.slice(0, 1)}${known.slice(2)}`
      const error = await refusal(() => call(all.stream, all.client, { ...needed, [misspelt]: 1 } as never))
      expect(error).to.be.instanceOf(InvalidArgumentError)
      expect(error.message).to.equal(`${name}: there is no option ${misspelt}; did you mean ${known}?`)
      expect(asked()).to.deep.equal(before)
    })
  }

  it('describes the valid values in plain words', async () => {
    const message = async (call: () => unknown): Promise<string> => (await refusal(call)).message

    expect(await message(() => all.stream.append('x', { ack: 'majority' as never }))).to.equal(
      'append: ack is "majority", not one of none, master, quorum, all'
    )
    expect(await message(() => all.stream.longPoll({ waitMs: Number.NaN }))).to.equal(
      'longPoll: waitMs is NaN, not a whole number of milliseconds from 0 to 2147483647'
    )
    expect(await message(() => all.client.createStream('x', { replicatoin: 3 } as never))).to.equal(
      'createStream: there is no option replicatoin; did you mean replication?'
    )
    expect(await message(() => all.stream.writer({ lastSequence: 5 }))).to.equal(
      'writer: lastSequence is 5, and name is missing: give the one under which that was written'
    )
    expect(await message(() => all.client.createStream('with space'))).to.equal(
      'createStream: name is "with space", not 1 to 255 printable ASCII characters without spaces'
    )
    expect(await message(() => new Client(new FakeConnector(all.cluster), { peers: ['localhost'] }))).to.match(
      /^Client: peers\[0\] .*"localhost"/
    )
    expect(await message(() => all.stream.stream({ from: 'begin' }))).to.equal(
      "stream: from is \"begin\", not 'start', 'end', a token, a height, heights by partition such as 0:120,1:77, or a time since 1970: a Date, or text such as 2030-01-31T12:00 or 24h"
    )
  })

  it('rejects invalid streams, tokens, times and sizes', async () => {
    for (const wrong of [undefined, 7, {}, null, '']) {
      expect(await refusal(() => all.client.openStream(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(await refusal(() => all.client.createStream(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(await refusal(() => all.stream.fetch(wrong as never))).to.be.instanceOf(InvalidTokenError)
      expect(await refusal(() => all.client.fetch(wrong as never))).to.be.instanceOf(InvalidTokenError)
    }
    expect(await refusal(async () => all.stream.group('g').consume(undefined as never))).to.have.property(
      'message',
      'consume: handler is undefined, not a function'
    )
    for (const wrong of [undefined, Number.NaN, -1, '7', {}, null]) {
      expect(await refusal(() => all.stream.heightAt(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(await refusal(() => recordBytesMax(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(await refusal(() => toLines(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(await refusal(() => toRecords(wrong as never))).to.be.instanceOf(InvalidArgumentError)
    }
  })

  it('continues after a rejected call', async () => {
    expect(await refusal(() => all.stream.append('x', { ack: 'majority' as never }))).to.be.instanceOf(
      InvalidArgumentError
    )
    expect(await refusal(() => all.stream.append(7 as never))).to.be.instanceOf(InvalidArgumentError)
    await all.stream.append('one')

    expect(all.log.data.map(text)).to.deep.equal(['one'])
  })
})

describe('a range that ends before it begins', () => {
  let all: Setup
  let tokens: string[]

  beforeEach(async () => {
    all = await setup()
    tokens = await appendNumbers(all.stream, 0, 3)
    all.log.seal(all.cluster.shards)
    tokens.push(...await appendNumbers(all.stream, 3, 6))
  })
  afterEach(async () => all.client.close())

  it('is rejected, whatever its ends are', async () => {
    const [early = '', late = ''] = [tokens[1], tokens[4]]
    const { stream } = all

    expect(() => stream.stream({ from: 5, until: 4 })).to.throw(
      InvalidArgumentError,
      'until is height 4, before from, which is height 5'
    )
    expect(() => stream.frames({ from: 5, until: 4 })).to.throw(InvalidArgumentError)
    expect(await rejection(collect(stream.stream({ from: late, until: 2 })))).to.be.instanceOf(InvalidArgumentError)
    expect(await rejection(stream.fetchBatch({ from: late, to: early }))).to.be.instanceOf(InvalidArgumentError).with
      .property('message', 'fetchBatch: to is the record at height 1, which comes before from')
    expect(await rejection(stream.fetchBatch({ from: late, to: early, limit: 1 }))).to.be.instanceOf(
      InvalidArgumentError
    )
    expect(await rejection(stream.verify({ from: 5, to: 4 }))).to.be.instanceOf(InvalidArgumentError)
    expect(await rejection(stream.verify({ from: late, to: 2 }))).to.be.instanceOf(InvalidArgumentError)
    expect(await rejection(stream.verify({ from: 5, to: early }))).to.be.instanceOf(InvalidArgumentError)
    expect(await rejection(stream.verify({ from: late, to: early }))).to.be.instanceOf(InvalidArgumentError)
  })

  it('is valid when it is empty or has one block', async () => {
    const [token = ''] = [tokens[4]]

    expect(await collect(all.stream.stream({ from: 2, until: 2 }))).to.deep.equal([])
    expect((await all.stream.fetchBatch({ from: token, to: token })).map(({ data }) => text(data))).to.deep.equal([
      'block 4'
    ])
    expect(await all.stream.verify({ from: 2, to: 2 })).to.include({ from: 2, to: 2, batches: 0 })
    expect(await all.stream.verify({ from: token, to: token })).to.include({ from: 5, to: 6 })
  })

  it('is read exactly up to its end, across a seal', async () => {
    const [first = '', last = ''] = [tokens[1], tokens[4]]

    expect((await all.stream.fetchBatch({ from: first, to: last })).map(({ data }) => text(data))).to.deep.equal(
      numbers(1, 5)
    )
    expect((await all.stream.fetchBatch({ from: first, to: last, limit: 2 })).map(({ data }) => text(data))).to.deep
      .equal(numbers(1, 3))
    expect(await all.stream.verify({ from: first, to: last })).to.include({ from: 1, to: 6 })
  })
})

describe('the data of a block', () => {
  let all: Setup

  beforeEach(async () => {
    all = await setup()
  })
  afterEach(async () => all.client.close())

  const bytes = Uint8Array.of(1, 0, 2, 0, 255, 255, 0, 128)
  const shared = new SharedArrayBuffer(8)
  new Uint8Array(shared).set(bytes)

  it('is accepted as bytes in any view or buffer', async () => {
    const wide = new Uint8Array(24)
    wide.set(bytes, 8)
    const views = [
      bytes,
      Buffer.from(bytes),
      new Uint8ClampedArray(bytes),
      new Int8Array(bytes.buffer),
      new Uint16Array(bytes.buffer),
      new Float64Array(bytes.buffer),
      new BigInt64Array(bytes.buffer),
      new DataView(wide.buffer, 8, 8),
      new Uint16Array(wide.buffer, 8, 4),
      bytes.buffer,
      shared,
      new Uint8Array(shared)
    ]
    for (const view of views) {
      await all.stream.append(view)
      await all.stream.append(view, { expectTail: (await all.stream.tail()).token })
    }
    const writer = all.stream.writer()
    for (const view of views) {
      writer.write(view)
      await writer.append(view)
    }
    await writer.sink([views, ...views])
    await writer.close()

    expect(all.log.data).to.have.length(6 * views.length)
    for (const data of all.log.data) {
      expect(data.equals(bytes)).to.equal(true)
    }
  })

  it('is encoded as UTF-8 if it is text', async () => {
    const texts = ['hello', '', 'naïve café', '鏈 ⛓️', '\u0000\r\n']
    for (const each of texts) {
      await all.stream.append(each)
    }
    const writer = all.stream.writer()
    await writer.sink([texts])
    await writer.close()

    expect(all.log.data.map(text)).to.deep.equal([...texts, ...texts])
    expect((await collect(all.stream.stream())).map(({ data }) => new TextDecoder().decode(data))).to.deep.equal([
      ...texts,
      ...texts
    ])
  })

  it('is rejected if it is anything else', async () => {
    const transferred = Uint8Array.of(1, 2, 3)
    structuredClone(transferred, { transfer: [transferred.buffer] })
    const writer = all.stream.writer()
    for (const wrong of [
      undefined,
      null,
      7,
      7n,
      true,
      {},
      [1, 2],
      [[Buffer.from('x')]],
      new Date(),
      new URL('about:blank'),
      () => {},
      Symbol('x'),
      new Map(),
      transferred,
      transferred.buffer
    ]) {
      expect(await rejection(all.stream.append(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(await rejection(writer.append(wrong as never))).to.be.instanceOf(InvalidArgumentError)
      expect(() => writer.write(wrong as never)).to.throw(InvalidArgumentError, /^data /)
    }
    expect(() => writer.write('half of a pair: \ud83d')).to.throw(InvalidArgumentError, 'half of a surrogate pair')
    for (const source of ['hello', Buffer.from('hello'), [7], [[7]]]) {
      expect(await rejection(writer.sink(source as never))).to.be.instanceOf(InvalidArgumentError)
    }
    await writer.append('good')
    await writer.close()

    expect(all.log.data.map(text)).to.deep.equal(['good'])
  })

  it('is copied at the moment of the call', async () => {
    const data = Buffer.from('first')
    const appends = [all.stream.append(data, { expectTail: 'empty' })]
    data.write('other')
    appends.push(all.stream.append(data))
    data.write('third')
    await Promise.all(appends)

    expect(all.log.data.map(text)).to.deep.equal(['first', 'other'])
  })
})

describe('a pipeline', () => {
  it('rejects an invalid target stream', async () => {
    const all = await setup()
    const name = 'orders' as unknown as Setup['stream']
    expect(await rejection(all.stream.pipe(name, { name: 'copy' }))).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.contains('target must be a stream')
    await all.client.close()
  })
})

describe('a client with options of a different kind', () => {
  it('has only the options of that kind', () => {
    expect(() => new Client(new FakeConnector(other.cluster), undefined as unknown as ClientOptions)).to.throw(
      InvalidArgumentError,
      'Client: peers is undefined'
    )
    expect(() => new Client(new FakeConnector(other.cluster), [] as unknown as ClientOptions)).to.throw(
      InvalidArgumentError,
      'Client: its options are an empty list'
    )
  })
})
