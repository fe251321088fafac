/** Searches by own time, and pages backward, return what a plain filter does, wherever the records are. */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { SearchTooLongError } from '../../src/base/errors.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { FrameRecords } from '../../src/features/tables/node/keys/frame-records.js'
import { KeyIndexer } from '../../src/features/tables/node/keys/key-indexer.js'
import { SearchResults } from '../../src/features/tables/node/keys/search-results.js'
import { pairOf } from '../../src/storage/segments/key-pairs.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { TEST_SEED } from '../seeds.js'
import { patch } from '../simulation/patch.js'
import type { Client, PagedRead, Position, Stream, StreamOptions, StreamRecord } from '../../src/api/surface.js'

const JULY = Date.UTC(1995, 6, 1)
const MINUTE_MS = 60_000
const ACTIONS = ['login', 'logout', 'export']
const SETTINGS = { segmentBytes: 64 * 1024, indexedHeaders: ['action'] }
/** Eight of these fill a segment. */
const LARGE_BYTES = 7_000

interface Clause {
  readonly key?: string
  readonly headers?: { readonly action: string[] }
  readonly time: { readonly from: number, readonly until?: number }
}

const numbers = (count: number): number[] => [...Array(count).keys()]
const timeOf = (minute: number): number => JULY + minute * MINUTE_MS + 123
const tokensOf = (records: readonly StreamRecord[]): string[] => records.map(({ token }) => token)

function isSelected (where: readonly Clause[], record: StreamRecord): boolean {
  const own = record.parts().time ?? Math.floor(record.timestamp / 1000)

  return where.some(({ key, headers, time }) =>
    (key == null || key === record.key()) && (headers?.action.includes(record.headers().action!) ?? true) &&
    own >= time.from && own < (time.until ?? Infinity)
  )
}

const clause: fc.Arbitrary<Clause> = fc.record(
  {
    key: fc.constantFrom('u0', 'u1'),
    headers: fc.record({ action: fc.subarray(ACTIONS, { minLength: 1 }) }),
    time: fc.tuple(fc.nat(1_500), fc.option(fc.nat(300), { freq: 4 })).map(([minute, minutes]) => ({
      from: timeOf(minute),
      ...minutes == null ? {} : { until: timeOf(minute + minutes) }
    }))
  },
  { requiredKeys: ['time'] }
)

describe('a search by own time', () => {
  let cluster: VirtualCluster
  let client: Client
  let streams = 0
  let checks = 0
  const accused: string[] = []
  const undo: Array<() => void> = []

  const connect = async (): Promise<Client> => await cluster.operator({ onInvalidData: peer => accused.push(peer) })
  const create = async (settings = {}): Promise<Stream> =>
    await client.createStream(`audit-${streams++}`, { ...SETTINGS, ...settings })
  const filesOf = (stream: Stream, ending: string): string[] =>
    numbers(cluster.size).flatMap(node => cluster.pathsOf(node, stream.id, ending))
  const indexesWith = ({ id }: Stream, time: number): string[] =>
    cluster.filesWith(new Uint8Array(Uint32Array.from(pairOf(time, 0)).buffer, 0, 8)).filter(name => name.includes(id))

  /** Writes an event for each minute. Every 97th has no time of its own, unless it is large. */
  async function fill (stream: Stream, minutes: readonly number[], bytes = 150): Promise<void> {
    await using writer = stream.writer()
    for (const minute of minutes) {
      const time = minute % 97 === 96 && bytes !== LARGE_BYTES ? {} : { time: timeOf(minute) }
      const headers = { action: ACTIONS[minute % 3]! }
      if (!writer.write({ key: `u${minute % 5}`, headers, value: `${minute}`.padEnd(bytes), ...time })) {
        await writer.drained()
      }
    }
  }

  /** The times rise, then fall, and then jump. */
  async function filled (settings = {}, archive = true): Promise<Stream> {
    const stream = await create(settings)
    await client.cluster.archive.configureStream(stream.id, { archive })
    const jumping = numbers(400).map(number => 1_100 + number * 151 % 400)
    await fill(stream, [...numbers(700), ...numbers(400).map(number => 1_099 - number), ...jumping])

    return stream
  }

  async function archive (stream: Stream): Promise<void> {
    await client.cluster.archive.flush({ stream: stream.id })
    await eventually('the nodes have deleted their copies', () => filesOf(stream, '.data').length <= 2 * cluster.size)
  }

  async function pagesOf (
    stream: Stream,
    options: StreamOptions,
    between = async (): Promise<unknown> => undefined
  ): Promise<StreamRecord[][]> {
    const pages = []
    for (let until: Position | undefined = 'end'; until != null;) {
      const page: PagedRead<StreamRecord> = stream.stream({ ...options, until })
      pages.unshift(await collect(page))
      until = page.previous
      await between()
    }

    return pages
  }

  async function expectAsFiltered (stream: Stream, numRuns = 5): Promise<void> {
    const all = await collect(stream.stream())
    const ascending = (records: StreamRecord[]): string[] =>
      tokensOf(records.toSorted((a, b) => a.partition - b.partition))
    const wheres = fc.array(clause, { minLength: 1, maxLength: 2 })
    await fc.assert(
      fc.asyncProperty(wheres, fc.integer({ min: 40, max: 300 }), async (where, last) => {
        const expected = ascending(all.filter(record => isSelected(where, record)))
        const pages = await pagesOf(stream, { where, last })

        expect(ascending(await collect(stream.stream({ where })))).to.deep.equal(expected)
        expect(ascending(pages.flat())).to.deep.equal(expected)
        expect(pages.slice(1).map(({ length }) => length)).to.deep.equal(pages.slice(1).map(() => last))
      }),
      { numRuns, seed: TEST_SEED + checks++, endOnFailure: true }
    )
  }

  /** Returns how many batches the nodes read to find the event of one minute. */
  async function batchesFor (stream: Stream, minute: number): Promise<number> {
    let batches = 0
    const restore = patch(FrameRecords.prototype, 'read', original =>
      function (this: FrameRecords, wanted) {
        batches++
        return original.call(this, wanted)
      })
    try {
      const found = await collect(
        stream.stream({ where: { time: { from: timeOf(minute), until: timeOf(minute + 1) } } })
      )
      expect(found.map(record => record.text().trim())).to.deep.equal([`${minute}`])
    } finally {
      restore()
    }

    return batches
  }

  function useCluster (level?: number): void {
    before(async () => {
      cluster = await VirtualCluster.start(3, { hasArchive: true, trimDelayMs: 0, level })
      client = await connect()
      await client.cluster.archive.enable({ keepLocalMs: 0 })
    })
    afterEach(() => {
      undo.splice(0).forEach(restore => restore())
      expect(accused).to.deep.equal([])
    })
    after(async () => {
      await cluster.stop()
    })
  }

  describe('in a new cluster', () => {
    useCluster()

    it('equals a filter in open, sealed and archived segments, and after an erasure and a trim', async () => {
      const stream = await filled({}, false)
      await expectAsFiltered(stream)
      await client.cluster.archive.configureStream(stream.id, { archive: true })
      await archive(stream)
      await expectAsFiltered(stream)
      await stream.eraseKey('u1', { delayMs: 0, tombstone: false })
      await stream.erasures.gone()
      await expectAsFiltered(stream)
      await stream.trim({ before: 500 })
      await expectAsFiltered(stream, 2)
    })

    it('equals a filter in several partitions', async () => {
      await expectAsFiltered(await filled({ partitions: 3 }))
    })

    it('equals a filter for the keys of a compacted stream', async () => {
      const stream = await create({ indexedHeaders: undefined, keyIndex: true, compact: {} })
      await fill(stream, numbers(700))
      await stream.compact()
      const minutesOf = async (from: number): Promise<string[]> =>
        (await collect(stream.stream({ where: { key: ['u0', 'u3'], time: { from: timeOf(from) } } })))
          .map(record => record.text().trim())

      expect([await minutesOf(0), await minutesOf(696), await minutesOf(699)]).to.deep.equal([
        ['695', '698'],
        ['698'],
        []
      ])
    })

    for (const partitions of [1, 3]) {
      it(`pages backward from a position in ${partitions} partitions while a writer continues`, async () => {
        const stream = await create({ partitions })
        await fill(stream, numbers(300))
        const from = await stream.positionOf('end')
        await fill(stream, numbers(500))
        const where = [{ headers: { action: ['login', 'logout'] }, time: { from: timeOf(100) } }]
        const write = async (): Promise<void> => await fill(stream, numbers(130).slice(100))

        for (const selection of [{ where }, {}]) {
          const expected = (await collect(stream.stream({ from })))
            .filter(record => selection.where == null || isSelected(where, record))
          const pages = await pagesOf(stream, { ...selection, from, last: 70 }, write)

          expect(tokensOf(pages.flat()).sort()).to.deep.equal(tokensOf(expected).sort())
          expect(pages.slice(1).map(({ length }) => length)).to.deep.equal(pages.slice(1).map(() => 70))
        }
      })
    }

    it('ends the pages of a trimmed stream, and fails if they should begin in its trimmed part', async () => {
      const stream = await filled()
      await stream.trim({ before: 900 })
      const kept = tokensOf(await collect(stream.stream()))

      for (const selection of [{}, { where: {} }]) {
        expect(tokensOf((await pagesOf(stream, { ...selection, last: 400 })).flat())).to.deep.equal(kept)
        expect((await failureOf(collect(stream.stream({ ...selection, from: 1, last: 5 })))).name).to.equal(
          'TrimmedError'
        )
      }
    })

    it('skips summarized segments, and leaves no time of an erased record in an index or a summary', async () => {
      const stream = await create()
      await fill(stream, numbers(8 * 68), LARGE_BYTES)
      await archive(stream)
      await eventually('it is summarized', () => filesOf(stream, '.summary').length === cluster.size)
      const [first] = await collect(stream.stream({ limit: 1 }))
      expect(await batchesFor(stream, 300)).to.be.at.most(30)
      expect(indexesWith(stream, timeOf(0)).map(name => name.split('.').at(-1))).to.include.members(['keys', 'summary'])
      await stream.erase([first!.token], { delayMs: 0 })
      await stream.erasures.gone()

      expect(indexesWith(stream, timeOf(0))).to.deep.equal([])
      expect(filesOf(stream, '.summary')).to.have.length(cluster.size)
      expect(await batchesFor(stream, 1)).to.be.at.most(30)
    })

    it('takes shorter steps if the nodes give up', async () => {
      const stream = await filled()
      let failures = 0
      const reads = new WeakMap<SearchResults, number>()
      undo.push(patch(SearchResults.prototype, 'checkScanTime', () =>
        function (this: SearchResults) {
          reads.set(this, (reads.get(this) ?? 0) + 1)
          if (reads.get(this)! > 2) {
            failures++
            throw new SearchTooLongError('It takes too long')
          }
        }))
      await expectAsFiltered(stream, 2)

      expect(failures).to.be.above(0)
    })

    it('rejects the copy of a signed record whose original has another own time', async () => {
      const stream = await create()
      await stream.append({ key: 'ada', value: 'pay' }, { sign: true })
      const [original] = await collect(stream.stream())
      await cluster.sleep(5_000)
      const from = cluster.now()
      await stream.append(original!.parts())
      const rejected: string[] = []
      const options = {
        authors: [client.peerId],
        onRejected: ({ reason }: { reason: string }) => void rejected.push(reason)
      }

      expect(await collect(stream.stream({ ...options, where: { key: 'ada', time: { from } } }))).to.deep.equal([])
      expect(rejected).to.deep.equal(['repeat'])
      expect(tokensOf((await pagesOf(stream, { ...options, last: 1 })).flat())).to.deep.equal([original!.token])
    })

    it('is the option --where of read, which says where the previous page ends', async () => {
      const { name } = await filled()
      const where = JSON.stringify({ headers: { action: ['login'] }, time: { until: new Date(timeOf(13)) } })
      const read = async (...args: string[]): Promise<unknown[]> => {
        const { code, stdout, stderr } = await runCommand(cluster, ['read', name, ...args])
        return [code, stdout.split(/\s+/).join(' ').trim(), stderr.trim()]
      }

      expect(await read('--where', where, '--last', '3')).to.deep.equal([
        0,
        '6 9 12',
        'for earlier records, use --until 6'
      ])
      expect(await read('--where', where, '--last', '3', '--until', '6')).to.deep.equal([0, '0 3', ''])
      expect((await read('--where', '{action:login}')).join()).to.match(/^2,,.*--where.*isn't JSON/)
    })

    it('equals a filter after a restore', async () => {
      const location = '/virtual/own-times'
      const store = cluster.world.bucket.newMemory()
      undo.push(mountStore(location, store))
      const original = await filled()
      await backup(client, location)
      await fill(original, numbers(100))
      cluster = await cluster.replace(store, { hasArchive: true })
      client = await connect()
      await restore(client, location)
      const stream = await client.openStream(original.name)
      await fill(stream, numbers(200))

      await expectAsFiltered(stream)
    })
  })

  describe('in a cluster of 0.5.0', () => {
    useCluster(1)

    it('needs the new level, scans the old indexes, and gets new ones', async () => {
      const stream = await create()
      await fill(stream, numbers(8 * 68), LARGE_BYTES)
      await archive(stream)
      await eventually('it is summarized', () => filesOf(stream, '.summary').length === cluster.size)
      expect(indexesWith(stream, timeOf(0))).to.deep.equal([])
      expect((await failureOf(collect(stream.stream({ where: { time: { from: JULY } } })))).name)
        .to.equal('UpgradeNeededError')

      const allowTimes = patch(KeyIndexer.prototype, 'formOf', original =>
        function (this: KeyIndexer, stream) {
          return { ...original.call(this, stream), hasTimes: false }
        })
      undo.push(allowTimes)
      await client.cluster.upgrade()
      await expectAsFiltered(stream, 2)
      expect(await batchesFor(stream, 300)).to.be.above(2 * 68)

      allowTimes()
      for (const node of numbers(cluster.size)) {
        await cluster.stopNode(node)
        await cluster.startNode(node)
      }
      await eventually(
        'the summaries have times',
        () => indexesWith(stream, timeOf(0)).filter(name => name.endsWith('.summary')).length === cluster.size
      )
      await expectAsFiltered(stream, 2)
      expect(await batchesFor(stream, 300)).to.be.at.most(30)
    })
  })

  describe('when the level is raised', () => {
    useCluster(1)

    it('gets new indexes without a restart, also for archived segments', async () => {
      const archived = await filled()
      const local = await filled({}, false)
      await archive(archived)
      await eventually('it is indexed', () => filesOf(local, '.keys').length >= 3 * cluster.size)
      await client.cluster.upgrade()

      for (const stream of [archived, local]) {
        await eventually('the indexes have times', () => indexesWith(stream, timeOf(0)).length === cluster.size)
      }
    })
  })
})
