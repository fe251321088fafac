import { inspect } from 'node:util'
import { expect } from 'chai'
import { InvalidArgumentError, MalformedRecordError } from '../../src/base/errors.js'
import { encodeRecord } from '../../src/chain/index.js'
import { json } from '../../src/api/surface.js'
import { rejection, setup } from './support.js'
import { asStored } from '../../src/client/write/record-input.js'
import type { RecordInput, Stream } from '../../src/api/surface.js'
import type { Setup } from './support.js'

const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes == null ? undefined : Buffer.from(bytes).toString()

describe('a client of a stream of records', () => {
  let all: Setup
  let users: Stream

  beforeEach(async () => {
    all = await setup()
    users = await all.client.createStream('users', { content: 'records' })
  })
  afterEach(async () => all.client.close())

  it('gives blocks to logs and other threads with their token and time, and only their own bytes', async () => {
    const { token, timestamp } = await users.append({
      key: Uint8Array.of(0xff),
      headers: { a: 'one' },
      value: 'London'
    })
    const [block] = await users.poll()
    const shown = {
      height: 0,
      token,
      time: new Date(timestamp / 1000).toISOString(),
      key: { base64: '/w==' },
      headers: [['a', 'one']],
      value: 'London'
    }
    const posted = structuredClone(block!.toObject())

    expect(JSON.parse(JSON.stringify(block))).to.deep.equal(shown)
    expect(inspect(block)).to.equal(inspect(shown))
    expect(posted).to.deep.equal({
      token,
      height: 0,
      timestamp,
      value: new TextEncoder().encode('London'),
      data: Uint8Array.from(block!.data)
    })
    expect(posted.value!.buffer).to.equal(posted.data.buffer)
    expect(posted.data.buffer.byteLength).to.equal(block!.data.length)
  })

  it("doesn't quote a block in the error about its JSON", async () => {
    await users.append({ value: 'ada@example.com' })
    const [block] = await users.poll()
    const error = await rejection(Promise.resolve().then(() => block!.json()))

    expect([error.message, error.cause]).to.deep.equal(['The record at height 0 is not JSON', undefined])
  })

  it('writes keys, headers and values, and reads them', async () => {
    await users.append({ key: 'ada', headers: { a: 'one', b: null }, value: 'London' })
    const writer = users.writer()
    writer.write({ key: 'ada', headers: [['a', 'one'], ['a', Uint8Array.of(1)]] })
    writer.write(asStored(encodeRecord({ headers: [], value: Buffer.from('encoded before') })))
    await writer.close()

    const records = (await users.poll()).map(block => block.parts())
    expect(records.map(({ key, value }) => [text(key), text(value)])).to.deep.equal([
      ['ada', 'London'],
      ['ada', undefined],
      [undefined, 'encoded before']
    ])
    expect(records.map(({ headers }) => headers.map(({ name, value }) => [name, text(value)]))).to.deep.equal([
      [['a', 'one'], ['b', undefined]],
      [['a', 'one'], ['a', '\x01']],
      []
    ])
  })

  it('accepts headers as a Map, and a record that was read', async () => {
    await users.append({ headers: new Map([['a', 'one'], ['b', 'two']]), value: 'first' })
    const [first] = await users.poll()
    await users.append(first!.parts())

    const records = (await users.poll()).map(block => block.parts())
    expect(records.map(({ headers }) => headers.map(({ name, value }) => [name, text(value)]))).to.deep.equal(
      Array.from({ length: 2 }, () => [['a', 'one'], ['b', 'two']])
    )
    expect(records.map(({ value }) => text(value))).to.deep.equal(['first', 'first'])
  })

  it('rejects an invalid record before sending it, and continues', async () => {
    const writer = users.writer()
    for (const [data, error, message] of [
      ['\ud800', InvalidArgumentError, 'half of a surrogate pair'],
      [asStored(Uint8Array.of(9)), MalformedRecordError, 'attributes 0x9'],
      [{ key: 5 }, InvalidArgumentError, 'key: data is 5'],
      [{ headers: { a: 5 } }, InvalidArgumentError, 'header a: data is 5'],
      [{ headers: { '\ud800': 'a' } }, MalformedRecordError, 'the name of header 0 is not UTF-8'],
      [{ key: 'ada', valeu: 'a' }, InvalidArgumentError, 'valeu'],
      [{}, InvalidArgumentError, 'data is an object, not text, bytes or a record'],
      [null, InvalidArgumentError, 'data is null, not text, bytes or a record'],
      [{ headers: 'a=one' }, InvalidArgumentError, 'headers: they are "a=one"'],
      [{ headers: ['a=one'] }, InvalidArgumentError, 'headers: number 0 is "a=one", not [name, value]']
    ] as unknown as ReadonlyArray<readonly [RecordInput, typeof MalformedRecordError, string]>) {
      expect(() => writer.write(data)).to.throw(error, message)
      expect(await rejection(users.append(data))).to.be.instanceOf(error)
    }
    writer.write({ value: 'one' })
    await writer.close()
    expect((await users.poll()).map(block => text(block.parts().value))).to.deep.equal(['one'])
  })

  it('reports that a stream of bytes has no records', async () => {
    expect(await rejection(all.stream.append({ value: 'one' }))).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.contains("without content: 'bytes'")
    await all.stream.append('')
    const [block] = await all.stream.poll()
    expect(() => block?.parts()).to.throw(MalformedRecordError, 'it is empty')
  })

  it('reads text and JSON from values', async () => {
    await users.append({ key: 'ada', value: json({ city: 'London' }) })
    await users.append({ key: 'ada' })
    const [first, second] = await users.poll()

    expect(first!.text()).to.equal('{"city":"London"}')
    expect(first!.json()).to.deep.equal({ city: 'London' })
    expect(second!.json()).to.equal(null)
  })
})

describe('JSON in a stream of bytes', () => {
  let all: Setup

  beforeEach(async () => {
    all = await setup()
  })
  afterEach(async () => all.client.close())

  it('is written by append and writers, and read from blocks', async () => {
    await all.stream.append(json({ id: 7, name: 'é' }))
    const writer = all.stream.writer()
    writer.write(json([1, null]))
    await writer.close()

    expect((await all.stream.poll()).map(block => block.json())).to.deep.equal([{ id: 7, name: 'é' }, [1, null]])
  })

  it('rejects data that is not JSON', async () => {
    expect(() => json(undefined)).to.throw(InvalidArgumentError, 'json: the value is undefined')
    expect(() => json(1n)).to.throw(InvalidArgumentError)
    await all.stream.append('{')
    await all.stream.append(Uint8Array.of(0xff))
    const [text, bytes] = await all.stream.poll()
    expect(() => text!.json()).to.throw(InvalidArgumentError, 'The record at height 0 is not JSON')
    expect(() => bytes!.text()).to.throw(InvalidArgumentError, 'The record at height 1 is not text in UTF-8')
  })
})
