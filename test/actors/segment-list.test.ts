import { expect } from 'chai'
import { encodeDescriptor, hashToId } from '../../src/chain/index.js'
import { TrimmedError } from '../../src/base/errors.js'
import { SegmentList } from '../../src/actors/sealed/segment-list.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { firstDescriptor, laterDescriptor } from '../chain/examples.js'

describe('the list of segments', () => {
  it('leaves out trimmed segments, and has the first one that is kept, also after a restart', async () => {
    const storage = await MemoryStorage.make()
    const ids = [0, 1, 2, 3].map(byte => hashToId(Buffer.alloc(32, byte + 1))) as [string, string, string, string]
    const firstKept = { number: 2, id: ids[2], height: 20 }
    const entries = ids.map((segment, number) => ({
      stream: ids[0],
      segment,
      number,
      descriptorBytes: encodeDescriptor(
        number === 0
          ? firstDescriptor
          : {
            ...laterDescriptor,
            streamId: ids[0],
            number,
            predecessor: ids[number - 1],
            baseHeight: number * 10,
            firstKept: number === 3 ? firstKept : undefined
          }
      )
    }))
    const list = new SegmentList(storage)
    await list.learn(entries)
    const again = new SegmentList(storage)
    await again.load()

    for (const each of [list, again]) {
      expect(each.of(ids[0]).map(({ number }) => number)).to.deep.equal([2, 3])
      expect([...each.all()]).to.have.length(2)
      expect(each.firstKept(ids[0])).to.deep.equal(firstKept)
      expect([0, 1, 2, 3].map(number => each.isTrimmed(ids[0], number))).to.deep.equal([true, true, false, false])
      expect(each.trimmed(ids[0])).to.be.instanceOf(TrimmedError).with.property('height', 20)
      expect(await each.descriptorOf(ids[1])).to.have.property('number', 1) // what the first one that is kept begins with is signed by its shards
    }
    await list.forgetTrimmed(ids[0])
    expect((await storage.segmentEntries(ids[0], 0, 10)).map(({ number }) => number)).to.deep.equal([1, 2, 3])
    await storage.close()
  })

  it('keeps one trimmed segment, however often the stream is trimmed', async () => {
    const storage = await MemoryStorage.make()
    const ids = [0, 1, 2, 3, 4, 5].map(byte => hashToId(Buffer.alloc(32, byte + 1)))
    const list = new SegmentList(storage)
    for (let number = 2; number < ids.length; number++) {
      const descriptorBytes = encodeDescriptor({
        ...laterDescriptor,
        streamId: ids[0]!,
        number,
        predecessor: ids[number - 1],
        baseHeight: number * 10,
        firstKept: { number: number - 1, id: ids[number - 1]!, height: number * 10 - 10 }
      })
      await list.learn([{ stream: ids[0]!, segment: ids[number]!, number, descriptorBytes }])
    }
    await storage.close()

    expect(ids.flatMap(id => list.get(id)?.number ?? [])).to.deep.equal([3, 4, 5])
  })

  it('finds its first gap and its last move, after a restart with more entries than one read returns', async () => {
    const storage = await MemoryStorage.make()
    const idOf = (number: number): string => hashToId(Buffer.from(`${number}`.padStart(32)))
    const stream = idOf(0)
    const numbers = Array.from({ length: 1_100 }, (_, index) => 1_100 - index).filter(number => number !== 1_050)
    let archivedBelow = 7
    const catalog = { archivedBelow: () => archivedBelow, assignedTo: () => undefined }
    const list = new SegmentList(storage, catalog)
    await list.learn(numbers.map(number => {
      const shards = laterDescriptor.shards.slice(number === 7 ? 1 : 0)
      const descriptor = {
        ...laterDescriptor,
        streamId: stream,
        number,
        predecessor: idOf(number - 1),
        baseHeight: number * 10,
        shards,
        master: 0,
        firstKept: undefined
      }
      return { stream, segment: idOf(number), number, descriptorBytes: encodeDescriptor(descriptor) }
    }))
    const again = new SegmentList(storage, catalog)
    await again.load()
    await storage.close()

    for (const each of [list, again]) {
      expect(each.of(stream).map(({ number }) => number)).to.deep.equal(numbers.toReversed())
      expect([each.firstUnlisted(stream), each.hasMoved(stream)]).to.deep.equal([1_050, true])
    }
    archivedBelow = 8
    expect([list.hasMoved(stream), again.hasMoved(stream)]).to.deep.equal([false, false])
  })

  it('lists a segment once that two concurrent calls learn', async () => {
    const storage = await MemoryStorage.make()
    const stream = hashToId(Buffer.alloc(32, 1))
    const entries = [{ stream, segment: stream, number: 0, descriptorBytes: encodeDescriptor(firstDescriptor) }]
    const list = new SegmentList(storage)
    await Promise.all([list.learn(entries), list.learn(entries)])
    await storage.close()

    expect([list.of(stream).length, list.isWhole(stream)]).to.deep.equal([1, true])
  })
})
