/** No copy of a record keeps a header by which Catenary decides something. */
import { expect } from 'chai'
import { ID_HEADER, SIGNATURE_HEADER } from '../../src/chain/index.js'
import { COPIES_RECORDS, DEAD_LETTER_TOPIC } from '../../src/features/kafka/share/share-settings.js'
import { eventually } from '../cluster/eventually.js'
import { offsetsOf, ShareFixture } from '../features/kafka/share-fixture.js'
import type { Client, Stream, StreamRecord, StreamSettings } from '../../src/api/surface.js'

const JOB = { key: 'ada', value: 'send the invoice', headers: { tenant: 'north' } }
const COPIED = ['tenant=north', 'original-id=delivery-7']

/** Returns a record's headers, except those that describe the origin of a dead letter. */
function headersOf (block: StreamRecord): string[] {
  const isOrigin = (name: string): boolean =>
    /^(catenary-|__dlq\.)/.test(name) && name !== ID_HEADER && name !== SIGNATURE_HEADER

  return block.parts().headers.filter(({ name }) => !isOrigin(name))
    .map(({ name, value }) => name === SIGNATURE_HEADER ? name : `${name}=${Buffer.from(value ?? []).toString()}`)
}

async function firstIn (stream: Stream): Promise<StreamRecord> {
  return await eventually('the record is copied', async () => (await stream.poll())[0])
}

describe('a copy of a signed record with an id', () => {
  let site: ShareFixture
  let client: Client
  let streams = 0

  before(async () => {
    site = await ShareFixture.start(1)
    client = site.operator
  })
  after(async () => {
    await site.cluster.stop()
  })

  async function create (settings: StreamSettings = {}): Promise<Stream> {
    return await client.createStream(`copies-${streams++}`, { content: 'records', ...settings })
  }

  async function withJob (stream: Stream): Promise<Stream> {
    await stream.append(JOB, { id: 'delivery-7', sign: true })
    return stream
  }

  async function sharedDeadLetter (copiesRecords: boolean): Promise<{ jobs: Stream, letter: StreamRecord }> {
    const dead = await site.deadLetterTopic(`jobs.dead-${streams++}`)
    const { name, stream } = await site.queue(0, {
      [DEAD_LETTER_TOPIC]: dead.name,
      [COPIES_RECORDS]: `${copiesRecords}`
    })
    await withJob(stream)
    const member = await site.consumer(name)
    await member.acknowledge('reject', offsetsOf(await member.fetch()))

    return { jobs: stream, letter: await firstIn(dead) }
  }

  it('is a new record if it is a dead letter that is sent back', async () => {
    const jobs = await withJob(await create())
    const dead = await create()
    const stop = new AbortController()
    const working = jobs.group('workers', { from: 'start', deadLetters: dead.name })
      .consume(async delivery => await delivery.term('invalid'), { signal: stop.signal })
    const letter = await firstIn(dead)
    stop.abort()
    await working

    expect(headersOf(letter)).to.deep.equal(COPIED)
    await jobs.append(letter.parts())
    expect(await jobs.poll()).to.have.length(2)
  })

  it("is a new record if it is a share group's dead letter that is sent back", async () => {
    const { jobs, letter } = await sharedDeadLetter(true)

    expect(headersOf(letter)).to.deep.equal(COPIED)
    await jobs.append(letter.parts())
    expect(await jobs.poll()).to.have.length(2)
  })

  it("has none of the record's headers if a share group doesn't copy records", async () => {
    const { letter } = await sharedDeadLetter(false)

    expect(headersOf(letter)).to.deep.equal([])
  })

  for (
    const [what, map, expected] of [
      ['without a map', undefined, COPIED],
      ['whose map passes the headers on', (block: StreamRecord) => ({ ...block.parts(), value: 'other' }), COPIED],
      ['whose map sets an id of its own', () => ({ value: 'other', headers: { [ID_HEADER]: 'own' } }), [
        `${ID_HEADER}=own`
      ]]
    ] as const
  ) {
    it(`has the right headers after a pipeline ${what}`, async () => {
      const source = await withJob(await create())
      const target = await create()
      await source.lock()
      await source.pipe(target, { name: 'copy', ...map == null ? {} : { map } })

      expect(headersOf(await firstIn(target))).to.deep.equal(expected)
      expect(await target.pipeline('copy').verify({ map: map ?? (({ data }) => data) }))
        .to.include({ records: 1, isMapChecked: true })
    })
  }

  it("doesn't begin a list, even if its original does", async () => {
    const source = await create()
    const target = await create()
    await source.append(['placed', 'paid'], { id: 'delivery-7' })
    await source.lock()
    await source.pipe(target, {
      name: 'copy',
      map: block => ({ value: block.bytes(), headers: { ...block.headers(), [ID_HEADER]: block.text() } })
    })

    expect((await firstIn(target)).headers()).to.deep.equal({ [ID_HEADER]: 'placed' })
    expect(await target.append('placed', { id: 'placed' })).to.include({ repeated: true, height: 0 })
  })

  it("is refused as the value of a map's result, where its id and its key would become data", async () => {
    const source = await withJob(await create())
    const target = await create()
    await source.lock()
    const failure = await source.pipe(target, { name: 'copy', map: ({ data }) => ({ key: 'new', value: data }) })
      .then(() => undefined, (err: Error) => err)

    expect(failure?.message).to.match(/in its encoded form.*record\.bytes\(\)/)
    expect(await target.poll()).to.deep.equal([])
  })
})
