import { expect } from 'chai'
import { eventually } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { RecordInput, Client, Stream, StreamSettings } from '../../src/api/surface.js'

/** Appends a list with an id, and returns `new`, `repeat`, or the name of the error. */
async function outcomeOf (stream: Stream, list: readonly RecordInput[], id = 'a'): Promise<string> {
  return await stream.append(list, { id }).then(
    ({ repeated }) => repeated === true ? 'repeat' : 'new',
    (err: Error) => err.name
  )
}

async function outcomesOf (stream: Stream, lists: ReadonlyArray<readonly RecordInput[]>): Promise<string[]> {
  const outcomes = []
  for (const list of lists) {
    outcomes.push(await outcomeOf(stream, list))
  }

  return outcomes
}

const CONFLICT = 'IdConflictError'

describe('the repeat of an id', () => {
  let cluster: VirtualCluster
  let client: Client
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  async function create (settings: StreamSettings = {}): Promise<Stream> {
    return await client.createStream(`orders-${streams++}`, { segmentBytes: 65_536, ...settings })
  }

  async function erase (stream: Stream, height: number): Promise<void> {
    await stream.erase([height], { delayMs: 0 })
    await eventually('the record is erased', async () => {
      const left = await stream.poll()
      return left.every(record => record.height !== height)
    })
  }

  it('must have the same indexed headers, in any order, but may differ in other headers', async () => {
    const stream = await create({ indexedHeaders: ['type', 'tag'] })
    const event = (headers: Record<string, string>): RecordInput[] => [{ key: 'order', headers, value: '{}' }]

    expect(
      await outcomesOf(stream, [
        event({ type: 'Paid', tag: 'a' }),
        event({ type: 'Cancelled', tag: 'a' }),
        event({ type: 'Paid' }),
        event({ attempt: '2', tag: 'a', type: 'Paid' })
      ])
    ).to.deep.equal(['new', CONFLICT, CONFLICT, 'repeat'])
  })

  it('is compared by the headers that the stream indexes now', async () => {
    const stream = await create()
    const paid = [{ headers: { type: 'Paid' }, value: '' }]
    const cancelled = [{ headers: { type: 'Cancelled' }, value: '' }]
    expect(await outcomesOf(stream, [paid, cancelled])).to.deep.equal(['new', 'repeat'])
    await stream.alter({ indexedHeaders: ['type'] })

    expect(await outcomesOf(stream, [paid, cancelled])).to.deep.equal(['repeat', CONFLICT])
  })

  it('must have all records of its list, and no more, also under a new master', async () => {
    const stream = await create({ indexedHeaders: ['type'] })
    await stream.append(['1', '2', '3'], { id: 'a' })
    await stream.append('4')
    const typed = { headers: { type: 'other' }, value: '3' }
    const repeats = [['1', '2', '3'], ['1', '2', 'x'], ['1', '2', typed], ['1', '2'], ['1'], ['1', '2', '3', '4']]
    const expected = ['repeat', CONFLICT, CONFLICT, CONFLICT, CONFLICT, CONFLICT]
    expect(await outcomesOf(stream, repeats)).to.deep.equal(expected)
    const master = cluster.indexOf((await cluster.masterOf(client, stream)).peerId)
    cluster.killNode(master)

    expect(await outcomesOf(stream, repeats)).to.deep.equal(expected)
    expect((await stream.poll()).map(record => record.text())).to.deep.equal(['1', '2', '3', '4'])
    await cluster.startNode(master)
  })

  it('is compared with a list that is sent in the same batch', async () => {
    const stream = await create()
    const lists = [['1', '2'], ['1', 'x'], ['1', '2'], ['1']]

    expect(await Promise.all(lists.map(async list => await outcomeOf(stream, list))))
      .to.deep.equal(['new', CONFLICT, 'repeat', CONFLICT])
  })

  it("ignores a count that its caller has set, which could cover another call's records", async () => {
    const stream = await create()
    const first = { headers: { 'catenary-count': '2' }, value: '1' }
    await Promise.all([outcomeOf(stream, [first]), outcomeOf(stream, ['secret'], 'b')])

    expect(await outcomesOf(stream, [['1', 'secret'], ['1']])).to.deep.equal([CONFLICT, 'repeat'])
  })

  it('reveals nothing about an erased record, and is still compared with the others', async () => {
    const stream = await create()
    await stream.append(['1', 'secret', '3'], { id: 'a' })
    await erase(stream, 1)
    expect(await outcomesOf(stream, [['1', 'secret', '3'], ['1', 'guess', '3'], ['1', 'secret', 'x'], ['1', '3']]))
      .to.deep.equal(['repeat', 'repeat', CONFLICT, CONFLICT])
    await erase(stream, 0)

    expect(await outcomeOf(stream, ['anything'])).to.equal('repeat')
  })

  it('is compared with the records that have survived a compaction', async () => {
    const stream = await create({ compact: true })
    const list = (...values: string[]): RecordInput[] => values.map((value, index) => ({ key: `${index}`, value }))
    await stream.append(list('1', '2', '3'), { id: 'a' })
    await stream.append({ key: '1', value: 'newer' })
    await cluster.sleep(130_000)
    expect(await stream.compact()).to.include({ records: 3 })

    expect(await outcomesOf(stream, [list('1', '2', '3'), list('1', 'x', '3'), list('1', '2', 'x')]))
      .to.deep.equal(['repeat', 'repeat', CONFLICT])
  })

  it('is compared with the list in its former partition', async () => {
    const stream = await create()
    const ids = ['a', 'b', 'c', 'd', 'e', 'f']
    const sendAll = async (list: readonly string[]): Promise<string[]> =>
      await Promise.all(ids.map(async id => await outcomeOf(stream, list, id)))
    await sendAll(['1', '2'])
    await stream.alter({ partitions: 4 })

    expect(await sendAll(['1', '2'])).to.deep.equal(ids.map(() => 'repeat'))
    expect(await sendAll(['1', 'x'])).to.deep.equal(ids.map(() => CONFLICT))
  })

  it('works for a signed list, and refuses to change the signed record of another author', async () => {
    const stream = await create()
    await stream.append(['1', '2'], { id: 'a', sign: true })
    const [first, second] = (await stream.poll()).map(record => record.parts())

    expect(await stream.append(['1', '2'], { id: 'a', sign: true })).to.include({ repeated: true })
    expect(await stream.append([first!, second!])).to.include({ repeated: true })
    expect(await stream.append([first!]).catch((err: Error) => err.message)).to.contain('catenary-count: 1')
  })
})
