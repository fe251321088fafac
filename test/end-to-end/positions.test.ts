/** Every kind of position, in every kind of read, on streams that are trimmed, compacted, recovered, or have a lag. */
import { once } from 'node:events'
import { expect } from 'chai'
import { backup } from '../../src/features/backup/index.js'
import { signerOf } from '../../src/transport/keys.js'
import { failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { restoreFully } from '../cluster/stream-shapes.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { HttpClient } from '../features/http-api/http-client.js'
import type { Client, ExactPosition, Stream, StreamOptions, StreamSettings } from '../../src/api/surface.js'

const BACKUP = '/backup'
const KINDS = ['height', 'token', 'date', 'position'] as const

type Kind = typeof KINDS[number]
type Role = 'from' | 'after' | 'until'
type Given = number | string | Date
/** the values of the records that a read has returned, or the name of its error without the word `Error` */
type Outcome = number[] | string

/** The place of one record, in each kind of position. `position` is that of a read that has ended just before it. */
type Mark = Readonly<Record<Kind, Given>>

/** One stream with a single partition, and one with two, which get the same records. A record's value is its number. */
class Site {
  readonly marks = { single: [] as Mark[], partitioned: [] as Mark[] }
  /** the numbers of the records that still exist */
  remaining: number[] = []
  cluster!: VirtualCluster
  client!: Client
  single!: Stream
  partitioned!: Stream
  pipelines = 0

  async start (settings: StreamSettings): Promise<void> {
    this.cluster = await VirtualCluster.start(3, { http: true })
    const client = await this.cluster.operator()
    await client.createStream('single', { content: 'records', ...settings })
    await client.createStream('partitioned', { content: 'records', ...settings, partitions: 2 })
    await this.open()
  }

  async open (): Promise<void> {
    this.client = await this.cluster.operator()
    this.single = await this.client.openStream('single')
    this.partitioned = await this.client.openStream('partitioned')
  }

  /** Writes records. Each odd one has the key `ada`. */
  async write (count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const number = this.marks.single.length
      const key = number % 2 === 1 ? 'ada' : `key-${number}`
      const before = [await positionAtEnd(this.single), await positionAtEnd(this.partitioned)]
      await this.cluster.sleep(10)
      const date = new Date(this.cluster.time.clock.nowMicros() / 1000)
      await this.cluster.sleep(10)
      for (const [index, name] of (['single', 'partitioned'] as const).entries()) {
        const { height, token } = await this[name].append({ key, headers: { key }, value: `${number}` })
        this.marks[name].push({ height, token, date, position: before[index]! })
      }
      this.remaining.push(number)
    }
  }
}

async function positionAtEnd (stream: Stream): Promise<ExactPosition> {
  const read = stream.stream({ from: 'end' })
  await collect(read)

  return read.position!
}

async function valuesOf (stream: Stream, options: StreamOptions): Promise<number[]> {
  return (await collect(stream.stream(options))).map(record => Number(record.text()))
}

const textOf = (given: Given): string => given instanceof Date ? given.toISOString() : `${given}`

interface Reading {
  /** true if it only returns the records with the key `ada` */
  readonly isSelecting?: boolean
  readonly isPartitioned?: boolean
  readonly roles?: readonly Role[]
  read(site: Site, role: Role, given: Given): Promise<Outcome>
}

const READINGS: Readonly<Record<string, Reading>> = {
  'a plain read': { read: async ({ single }, role, given) => await valuesOf(single, { [role]: given }) },

  'a read by key': {
    isSelecting: true,
    read: async ({ single }, role, given) => await valuesOf(single, { key: 'ada', [role]: given })
  },

  'a read by selector': {
    isSelecting: true,
    async read ({ single }, role, given) {
      // A compacted stream can't index headers.
      const where = single.settings.compact == null ? { headers: { key: 'ada' } } : [{ key: 'ada' }, { key: 'none' }]
      return await valuesOf(single, { where, [role]: given })
    }
  },

  'a read of two partitions': {
    isPartitioned: true,
    read: async ({ partitioned }, role, given) => (await valuesOf(partitioned, { [role]: given })).sort((a, b) => a - b)
  },

  'a pipeline': {
    roles: ['from'],
    async read (site, _, from) {
      const target = await site.client.createStream(`target-${site.pipelines++}`, { content: 'records' })
      await site.single.pipe(target, { name: 'copy', from, signal: site.cluster.time.clock.timeout(2_000) })
      return await valuesOf(target, {})
    }
  },

  'a read over HTTP': {
    roles: ['from', 'until'],
    async read ({ cluster }, role, given) {
      const http = HttpClient.of(cluster, 0, signerOf(cluster.operatorKey))
      const { status, text } = await http.get(`stream/single?${role}=${encodeURIComponent(textOf(given))}`)
      const body = JSON.parse(text) as number[] | { code: string }
      return Array.isArray(body) ? body : HTTP_ERRORS[`${status} ${body.code}`] ?? text
    }
  },

  'the command line': { read: async (site, role, given) => await readByCommand(site, [`--${role}`, textOf(given)]) }
}

async function readByCommand ({ cluster }: Site, args: readonly string[]): Promise<Outcome> {
  const { code, stdout, stderr } = await runCommand(cluster, ['read', 'single', ...args])

  return code === 0 ? stdout.split('\n').slice(0, -1).map(Number) : /^catenary: (\w+)/m.exec(stderr)![1]!
}

const HTTP_ERRORS: Readonly<Record<string, string>> = {
  '410 CATENARY_TRIMMED': 'Trimmed',
  '410 CATENARY_COMPACTED': 'Compacted',
  '410 CATENARY_LOST_RECORDS': 'LostRecords'
}

interface Shape {
  readonly settings: StreamSettings
  readonly prepare: (site: Site) => Promise<void>
  /** the records at whose places the reads begin and end */
  readonly marked: readonly number[]
  /** the errors for the positions of a record that is gone */
  readonly errors?: Readonly<Record<number, Partial<Record<Kind, string>>>>
}

const INDEXED = { indexedHeaders: ['key'] }

const SHAPES: Readonly<Record<string, Shape>> = {
  trimmed: {
    settings: INDEXED,
    async prepare (site) {
      await site.write(4)
      await Promise.all([site.single, site.partitioned].map(async stream => await stream.trim({ before: 'end' })))
      site.remaining = []
      await site.write(6)
    },
    marked: [1, 7],
    errors: { 1: { height: 'Trimmed', token: 'Trimmed', date: 'Trimmed', position: 'Trimmed' } }
  },

  compacted: {
    settings: { compact: true },
    async prepare (site) {
      await site.write(8)
      await Promise.all([site.single, site.partitioned].map(async stream => await stream.compact()))
      site.remaining = [0, 2, 4, 6, 7]
      await site.write(1)
    },
    marked: [3, 6, 8],
    errors: { 3: { token: 'Compacted' } }
  },

  recovered: {
    settings: INDEXED,
    async prepare (site) {
      const store = site.cluster.world.bucket.newMemory()
      const unmount = mountStore(BACKUP, store)
      await site.write(4)
      await backup(site.client, BACKUP)
      await site.write(2)
      site.cluster = await site.cluster.replace(store, { http: true })
      await restoreFully(await site.cluster.operator(), BACKUP)
      unmount()
      await site.open()
      site.remaining = [0, 1, 2, 3]
      await site.write(4)
    },
    marked: [1, 5, 6],
    errors: { 5: { height: 'LostRecords', token: 'LostRecords', position: 'LostRecords' } }
  }
}

/** Returns the values of the records on one side of a record. `after` leaves that record out. */
function expectedOf ({ remaining }: Site, { isSelecting }: Reading, role: Role, number: number): number[] {
  const isWithin = { from: (one: number) => one >= number, after: (one: number) => one > number }
  const isWanted = role === 'until' ? (one: number) => one < number : isWithin[role]

  return remaining.filter(one => isWanted(one) && (isSelecting !== true || one % 2 === 1))
}

async function outcomeOf (site: Site, reading: Reading, role: Role, given: Given): Promise<Outcome> {
  return await reading.read(site, role, given).catch(({ name }: Error) => name.replace(/Error$/, ''))
}

describe('a position', () => {
  for (const [shapeName, { settings, prepare, marked, errors = {} }] of Object.entries(SHAPES)) {
    describe(`in a stream that is ${shapeName}`, () => {
      const site = new Site()

      before(async () => {
        await site.start(settings)
        await prepare(site)
      })
      after(async () => {
        await site.cluster.stop()
      })

      for (const [name, reading] of Object.entries(READINGS)) {
        it(`means the same in ${name}`, async () => {
          const { isPartitioned = false, roles = ['from', 'after', 'until'] } = reading
          const actual: Record<string, Outcome> = {}
          const expected: Record<string, Outcome> = {}
          for (const role of roles) {
            for (const number of marked) {
              for (const kind of role === 'after' ? ['token'] as const : KINDS) {
                const cell = `${role} the ${kind} of record ${number}`
                const isOfOnePartition = isPartitioned && (kind === 'height' || kind === 'token')
                const mark = site.marks[isPartitioned ? 'partitioned' : 'single'][number]!
                actual[cell] = await outcomeOf(site, reading, role, mark[kind])
                expected[cell] = isOfOnePartition
                  ? 'InvalidArgument'
                  : errors[number]?.[kind] ?? expectedOf(site, reading, role, number)
              }
            }
          }
          for (const role of roles.filter(role => role !== 'after')) {
            for (const [given, number] of [['start', 0], ['end', Infinity]] as const) {
              actual[`${role} ${given}`] = await outcomeOf(site, reading, role, given)
              expected[`${role} ${given}`] = expectedOf(site, reading, role, number)
            }
          }

          expect(actual).to.deep.equal(expected)
        })
      }

      for (const [number, { height: error }] of Object.entries(errors).filter(([, { height }]) => height != null)) {
        it('fails in verify as it does in a read', async () => {
          const from = site.marks.single[Number(number)]!.height

          expect(await failureOf(site.single.verify({ from }))).to.include({ name: `${error!}Error` })
        })
      }

      for (const selection of [{}, { key: 'ada' }]) {
        it(`of a read with ${JSON.stringify(selection)} resumes it after each record`, async () => {
          const values: number[] = []
          let from: ExactPosition = 'start'
          for (let reads = 0; reads < site.remaining.length + 2; reads++) {
            const read = site.single.stream({ ...selection, from, limit: 1 })
            values.push(...(await collect(read)).map(record => Number(record.text())))
            from = read.position!
          }

          expect(values).to.deep.equal(site.remaining.filter(number => !('key' in selection) || number % 2 === 1))
        })
      }
    })
  }

  describe('in a stream that is recovered, and then trimmed', () => {
    const site = new Site()

    before(async () => {
      await site.start(INDEXED)
      await SHAPES.recovered!.prepare(site)
      await site.single.trim({ before: 'end' })
    })
    after(async () => {
      await site.cluster.stop()
    })

    it('is reported as lost, although later records are trimmed too', async () => {
      for (
        const [name, reading] of Object.entries(READINGS).filter(([, { isPartitioned }]) => isPartitioned !== true)
      ) {
        expect(await outcomeOf(site, reading, 'from', site.marks.single[5]!.height), name).to.equal('LostRecords')
      }
    })

    it('is reported by a read of the stream without records', async () => {
      const reads = [site.single.stream(), site.single.stream({ last: 3 })]
      await Promise.all(reads.map(async read => await collect(read)))

      expect(reads.map(({ position }) => position)).to.deep.equal(['start', 'start'])
    })

    it('means the same in an archive', async () => {
      const { height: trimmed } = site.marks.single.at(-1)!
      await site.write(2)
      const { height: last } = site.marks.single.at(-1)!
      const unmount = mountStore(BACKUP, site.cluster.world.bucket.newMemory())
      await backup(site.client, BACKUP)
      const expected: Record<string, Outcome> = {
        [`--from ${trimmed as number}`]: 'Trimmed',
        [`--until ${trimmed as number}`]: 'Trimmed',
        [`--from ${trimmed as number + 1}`]: [10, 11],
        [`--until ${trimmed as number + 1}`]: [],
        [`--from end --until ${last as number}`]: [],
        [`--from 2099-01-01 --until ${last as number}`]: []
      }

      for (const source of [[], ['--archive', BACKUP]]) {
        const actual: Record<string, Outcome> = {}
        for (const range of Object.keys(expected)) {
          actual[range] = await readByCommand(site, [...source, ...range.split(' ')])
        }
        expect(actual, source.join(' ')).to.deep.equal(expected)
      }
      unmount()
    })
  })

  describe('with a copy that lags', () => {
    const site = new Site()

    before(async () => {
      await site.start(INDEXED)
      await site.write(1)
    })
    after(async () => {
      await site.cluster.stop()
    })

    /** Slows the links between the other nodes and one that is no master of the stream. */
    async function slowOneCopy (stream: Stream): Promise<void> {
      const { network } = site.cluster.world
      const masters = (await stream.info()).partitions.map(({ master }) => master!.peerId)
      const peers = site.cluster.file.nodes.map(({ peerId }) => peerId)
      const lagging = peers.find(peer => !masters.includes(peer))!
      network.healAll()
      peers.filter(peer => peer !== lagging).forEach(peer => network.slow(peer, lagging, 100))
    }

    for (const [name, reading] of Object.entries(READINGS)) {
      it(`is after every acknowledged record in ${name}`, async () => {
        const { isPartitioned = false, roles = ['from', 'until'] } = reading
        const stream = isPartitioned ? site.partitioned : site.single
        await slowOneCopy(stream)
        for (let round = 0; round < 6; round++) {
          for (const role of roles) {
            const number = 2 * site.remaining.length + 1
            const record = { key: 'ada', headers: { key: 'ada' }, value: `${number}` }
            await (isPartitioned ? site.single : site.partitioned).append(record)
            const { timestamp } = await stream.append(record)
            site.remaining.push(number)
            const given = round % 3 === 0 ? 'end' : new Date(Math.ceil(timestamp / 1000) + 1)

            expect(await outcomeOf(site, reading, role, given), `${role} ${textOf(given)}`)
              .to.deep.equal(expectedOf(site, reading, role, Infinity))
          }
        }
      })
    }
  })

  describe('at the end of a stream', () => {
    const site = new Site()
    const inMs = (ms: number): Date => new Date(site.cluster.time.clock.nowMicros() / 1000 + ms)

    before(async () => {
      await site.start(INDEXED)
      await site.write(2)
    })
    after(async () => {
      await site.cluster.stop()
    })

    it('is reported by a read that yields nothing, and resumes it', async () => {
      const { token } = site.marks.single.at(-1)!
      const starts = [{ after: token as string }, { from: 'end' }, { from: inMs(0) }, { last: 0 }, { from: 2 }]
      const reads = starts.map(start => site.single.stream(start))
      expect((await Promise.all(reads.map(async read => await collect(read)))).flat()).to.deep.equal([])
      await site.write(1)

      for (const { position } of reads) {
        expect(await valuesOf(site.single, { from: position! }), `${position}`).to.deep.equal([2])
      }
    })

    it('is the end for a far date, unless the read would continue beyond that end', async () => {
      const later = inMs(3_600_000)
      const target = await site.client.createStream('later', { content: 'records' })
      const calls = [
        async () => await valuesOf(site.single, { until: later, follow: true }),
        async () => await valuesOf(site.single, { from: later, follow: true, key: 'ada' }),
        async () => await valuesOf(site.partitioned, { from: later, follow: true }),
        async () => await site.single.pipe(target, { name: 'copy', from: later }),
        async () => await site.single.group('later', { from: later }).create(),
        async () => await site.single.heightOf(later)
      ]

      expect(await valuesOf(site.single, { until: later })).to.deep.equal(site.remaining)
      expect(await valuesOf(site.partitioned, { from: later })).to.deep.equal([])
      for (const call of calls) {
        expect(await failureOf(call()), String(call)).to.include({ name: 'InvalidArgumentError' })
          .and.have.property('message').that.contains(
            `${later.toISOString()} is in the future, so it has no height yet`
          )
      }
    })

    it('is waited for if it is a date in the next seconds', async () => {
      const following = valuesOf(site.single, { from: inMs(2_000), follow: true, key: 'ada', limit: 1 })
      await site.write(2)
      await site.cluster.sleep(2_000)
      await site.write(2)

      expect(await following).to.deep.equal([5])
    })

    it('moves an existing group only with a reset, and is otherwise reported as ignored', async () => {
      await site.single.group('model', { from: 'start' }).create()
      const position = await positionAtEnd(site.single)
      await site.write(1)
      const group = site.single.group('model', { from: position })
      const warning = once(process, 'warning')
      await group.create()

      expect(await warning).to.have.nested.property('[0].message').that.contains('ignores the option from')
      await group.reset(position)
      expect((await group.next())!.record.text()).to.equal(`${site.remaining.at(-1)}`)
      await group.close()
    })

    it('is refused by the command line if it is an unknown token, wherever the read begins', async () => {
      const unknown = `${site.single.id}.${site.single.id}`

      for (const start of [['--from', '0'], ['--from', '2000-01-01'], ['--last', '2']]) {
        expect(await readByCommand(site, [...start, '--until', unknown]), start.join(' ')).to.equal('RecordNotFound')
      }
    })

    it('is in all partitions, although the reader has opened the stream before some were added', async () => {
      const stream = await site.client.createStream('grown', { content: 'records' })
      const opened = async (): Promise<Stream> => await (await site.cluster.operator()).openStream('grown')
      const readers = [await opened(), await opened()]
      await stream.alter({ partitions: 2 })
      const reads = [readers[0]!.stream({ from: 'end' }), readers[1]!.stream({ last: 0 })]
      expect((await Promise.all(reads.map(async read => await collect(read)))).flat()).to.deep.equal([])
      await stream.partitions[1]!.append({ value: '1' })

      for (const { position } of reads) {
        expect(await valuesOf(stream, { from: position! })).to.deep.equal([1])
      }
    })

    it('begins an HTTP read if it follows a seal', async () => {
      const stream = await site.client.createStream('locked', { content: 'records' })
      await stream.append({ value: '1' })
      await stream.lock()
      const http = HttpClient.of(site.cluster, 0, signerOf(site.cluster.operatorKey))
      const end = await stream.heightOf('end')

      expect(end).to.be.above(1)
      expect(await http.get(`stream/locked?from=${end}`)).to.include({ status: 200, text: '[]' })
      expect(await http.get(`stream/locked?from=${end + 1}`)).to.include({ status: 400 })
    })

    it('ends the pages of an HTTP read, and is refused in a live read', async () => {
      const http = HttpClient.of(site.cluster, 0, signerOf(site.cluster.operatorKey))
      const path = `stream/single?until=${site.marks.single[3]!.token as string}`
      const first = await http.get(`${path}&limit=2`)
      const second = await http.get(`${path}&limit=2&offset=${first.offset}`)
      const refused = ['until=yesterday', 'until=2&from=3', 'until=2&live=sse&offset=-1']

      expect([first, second].map(({ text, headers }) => [text, headers['stream-up-to-date']]))
        .to.deep.equal([['[0,1]', undefined], ['[2]', 'true']])
      expect((await http.get(`${path}&last=1`)).text).to.equal('[2]')
      for (const query of refused) {
        expect((await http.get(`stream/single?${query}`)).status, query).to.equal(400)
      }
    })
  })
})
