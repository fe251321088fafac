/** What every object store has to do. */
import { createHash, randomBytes } from 'node:crypto'
import { expect } from 'chai'
import { isTemporary } from '../../../src/features/archive/store/object-store.js'
import { ArchiveUnavailableError, InvalidArgumentError } from '../../../src/base/errors.js'
import { inParallel } from '../../../src/base/in-parallel.js'
import { fromText, toText } from '../../../src/chain/index.js'
import type {
  ListedObject,
  ListOptions,
  ObjectBody,
  ObjectStore
} from '../../../src/features/archive/store/object-store.js'

export async function listed (store: ObjectStore, prefix = '', options?: ListOptions): Promise<ListedObject[]> {
  const objects: ListedObject[] = []
  for await (const object of store.list(prefix, options)) {
    objects.push(object)
  }

  return objects.sort((a, b) => a.key < b.key ? -1 : 1)
}

export async function keysIn (store: ObjectStore, prefix = '', options?: ListOptions): Promise<string[]> {
  return (await listed(store, prefix, options)).map(({ key }) => key)
}

export async function rejectionOf (call: Promise<unknown>): Promise<Error> {
  return await call.then(() => expect.fail('the call has succeeded'), (err: unknown) => err as Error)
}

/** Yields the data in chunks that all use the same memory. */
export function bodyOf (data: Uint8Array, chunkBytes = 100_000): ObjectBody {
  async function* chunks (): AsyncIterable<Uint8Array> {
    const memory = new Uint8Array(chunkBytes)
    for (let at = 0; at < data.length; at += chunkBytes) {
      const part = data.subarray(at, at + chunkBytes)
      memory.set(part)
      yield memory.subarray(0, part.length)
    }
  }

  return { bytes: data.length, md5: createHash('md5').update(data).digest(), chunks: chunks() }
}

/**
 * @param open - returns an empty store at a location with this name
 * @param listedCount - the number of objects in the longest listing; S3 has 1,000 on a page
 */
export function storeContract (open: (name: string) => ObjectStore, listedCount = 20): void {
  let store: ObjectStore
  let count = 0
  beforeEach(() => {
    store = open(`test ${++count}`)
  })
  afterEach(() => {
    store.close()
  })

  it('returns an object, and each range of it', async () => {
    const data = randomBytes(3_000_001)
    await store.put('streams/a/1.segment', bodyOf(data))

    expect(data.equals((await store.get('streams/a/1.segment'))!)).to.equal(true)
    for (const [from, to] of [[0, 1], [5, 5], [1_000, 2_000_000], [3_000_000, 3_000_001], [0, 3_000_001]] as const) {
      const part = await store.get('streams/a/1.segment', { range: { from, to } })
      expect(data.subarray(from, to).equals(part!), `${from} to ${to}`).to.equal(true)
      const into = new Uint8Array(to - from + 1).subarray(1)
      const again = await store.get('streams/a/1.segment', { range: { from, to }, into })
      expect(data.subarray(from, to).equals(again!), `${from} to ${to}, into given memory`).to.equal(true)
    }
  })

  it('rejects a range that ends after the object', async () => {
    await store.put('short', fromText('12345'))

    for (const range of [{ from: 3, to: 6 }, { from: 7, to: 9 }]) {
      expect(await rejectionOf(store.get('short', { range }))).to.be.instanceOf(ArchiveUnavailableError)
    }
  })

  it('tells a missing object from an empty one', async () => {
    await store.put('claims/empty', new Uint8Array(0))

    expect(await store.get('claims/empty')).to.have.length(0)
    expect(await store.get('claims/other')).to.equal(undefined)
    expect(await store.get('other/folder', { range: { from: 0, to: 1 } })).to.equal(undefined)
    expect(await keysIn(store)).to.deep.equal(['claims/empty'])
  })

  it('replaces an object', async () => {
    await store.put('checkpoint', fromText('the first one'))
    await store.put('checkpoint', fromText('second'))

    expect(toText((await store.get('checkpoint'))!)).to.equal('second')
  })

  it('lists by any prefix, with sizes and times', async () => {
    expect(await keysIn(store)).to.deep.equal([])
    const keys = ['s/a/01-x', 's/a/01-y', 's/a/010', 's/a/seals/0', 's/ab/01-x', 'top']
    for (const key of keys) {
      await store.put(key, fromText(key))
    }

    const all = await listed(store)
    expect(all.map(({ key, bytes }) => [key, bytes])).to.deep.equal(keys.map(key => [key, key.length]))
    expect(all[0]!.modifiedMs).to.be.closeTo(Date.now(), 3_600_000)
    expect(await keysIn(store, 's/a/01-')).to.deep.equal(keys.slice(0, 2))
    expect(await keysIn(store, 's/a/')).to.deep.equal(keys.slice(0, 4))
    expect(await keysIn(store, 's/a')).to.deep.equal(keys.slice(0, 5))
    expect(await keysIn(store, 's/a/', { versions: true })).to.deep.equal(keys.slice(0, 4))
    expect(await keysIn(store, 's/none/01-')).to.deep.equal([])
  })

  it(`lists ${listedCount} objects once each`, async () => {
    const keys = Array.from({ length: listedCount }, (_, index) => `many/${index % 3}/${index}`).sort()
    const put = async (key: string): Promise<void> => await store.put(key, new Uint8Array(0))
    // rclone 1.73 may refuse concurrent uploads below a new prefix. Catenary repeats such uploads, but a store doesn't
    const firstKeys = ['many/0/0', 'many/1/1', 'many/2/2']
    for (const key of firstKeys) {
      await put(key)
    }
    await inParallel(keys.filter(key => !firstKeys.includes(key)), 8, put)

    expect(await keysIn(store, 'many/')).to.deep.equal(keys)
  })

  it('keeps special characters in keys', async () => {
    const key = "a b/ä&+=%20'(!).json"
    await store.put(key, fromText('x'))

    expect(await keysIn(store, 'a b/ä&+')).to.deep.equal([key])
    expect(toText((await store.get(key))!)).to.equal('x')
  })

  it('deletes only the named object, and accepts a missing one', async () => {
    await store.put('s/1', fromText('a'))
    await store.put('s/10', fromText('b'))
    await store.remove('s/1')
    await store.remove('s/1')
    await store.remove('none/1')

    expect(await store.get('s/1')).to.equal(undefined)
    expect(await keysIn(store, '', { versions: true })).to.deep.equal(['s/10'])
  })

  it('has no object after a write whose source has failed, or had another length', async () => {
    const data = randomBytes(300_000)
    const failure = new Error('the disk has failed')
    async function* failing (): AsyncIterable<Uint8Array> {
      yield data.subarray(0, 200_000)
      throw failure
    }

    expect(await rejectionOf(store.put('a', { ...bodyOf(data), chunks: failing() }))).to.equal(failure)
    for (const bytes of [250_000, 300_001]) {
      const err = await rejectionOf(store.put(`b${bytes}`, { ...bodyOf(data), bytes }))
      expect(err).to.be.instanceOf(ArchiveUnavailableError)
    }
    for (const key of ['a', 'b250000', 'b300001']) {
      expect(await store.get(key).catch(() => undefined), key).to.equal(undefined)
    }
    expect((await keysIn(store)).filter(key => isTemporary(key))).to.deep.equal([])
  })

  it('rejects with the reason of an aborted signal', async () => {
    const reason = new Error('stopped')
    const options = { signal: AbortSignal.abort(reason) }
    const calls = [
      store.put('a', fromText('a'), options),
      store.get('a', options),
      listed(store, '', options),
      store.remove('a', options)
    ]

    expect(await Promise.all(calls.map(rejectionOf))).to.have.members([reason, reason, reason, reason])
    expect(await keysIn(store)).to.deep.equal([])
  })

  it('rejects a key that leaves its location', async () => {
    for (const key of ['../other', 'a/../../b', '/a', 'a//b', '']) {
      for (const call of [() => store.put(key, fromText('a')), () => store.get(key), () => store.remove(key)]) {
        expect(await rejectionOf(call()), key).to.be.instanceOf(InvalidArgumentError)
      }
    }
  })
}
