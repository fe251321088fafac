import { expect } from 'chai'
import { StaleDirectoryError, StorageError } from '../../src/base/errors.js'
import { DataDirGenerations } from '../../src/node/components/data-dir-generations.js'
import { memoryLog } from '../actors/fixtures.js'
import { failureOf } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import type { Hello } from '../../src/protocols/replicate/service.js'

/** The named values of a data directory, which can be copied. */
type Values = Map<string, Uint8Array>

const CELLS_OF_A = ['a.1', 'a.2', 'a.3']

describe('the recorded lives of data directories', () => {
  const started: DataDirGenerations[] = []
  let clock: ManualClock
  let processes = 0

  beforeEach(() => {
    clock = new ManualClock()
  })
  afterEach(async () => {
    await Promise.all(
      started.splice(0).map(async generations => {
        await generations.stop()
      })
    )
  })

  /** A process of a node on that folder; `hello` is what it sends to others. */
  async function start (values: Values): Promise<{ generations: DataDirGenerations, hello: () => Hello }> {
    const startId = `process ${processes++}`
    const generations = new DataDirGenerations({
      self: 'this node',
      members: {
        cells: () =>
          ['this node', 'a', 'b', 'c', 'd', ...CELLS_OF_A].map(peerId => ({
            peerId,
            host: CELLS_OF_A.includes(peerId) ? 'a' : undefined,
            incarnation: '',
            zone: '',
            addresses: []
          }))
      },
      storage: {
        getValue: async name => values.get(name),
        putValue: async (name, value) => {
          values.set(name, value)
        }
      },
      startId,
      clock,
      log: memoryLog()
    })
    await generations.start()
    started.push(generations)

    return {
      generations,
      hello: () => ({ cluster: 'a cluster', incarnation: 'ab', startId, generations: generations.announce() })
    }
  }

  /** True if the node that looks takes the other's folder for what it was. */
  async function letsIn (generations: DataDirGenerations, hello: Hello): Promise<boolean> {
    try {
      await generations.greet('node', hello)
      return true
    } catch (err) {
      expect(err).to.be.instanceOf(StaleDirectoryError).and.include({ node: 'node' })
      return false
    }
  }

  /** Lets the process send something that others rely on, for this many periods of ten seconds. */
  async function work (generations: DataDirGenerations, times: number): Promise<void> {
    for (let time = 0; time < times; time++) {
      generations.promised()
      await clock.advance(10_000)
    }
  }

  it("don't count as stale because all cells of one node say so", async () => {
    const { generations } = await start(new Map())
    for (const peer of ['a', ...CELLS_OF_A]) {
      generations.isStale(new StaleDirectoryError('this node'), peer)
    }

    expect(generations.refusal).to.equal(undefined)
  })

  it('consist of one for each start, which grows while other nodes rely on it', async () => {
    const values: Values = new Map()
    const first = (await start(values)).generations
    await work(first, 2)
    await clock.advance(60_000)
    const { generations } = await start(values)

    expect(generations.announce().map(({ age }) => age)).to.deep.equal([2, 0])
  })

  it('admit a node that restarts or reconnects, however often others were away meanwhile', async () => {
    const known: Values = new Map()
    const values: Values = new Map()
    for (let time = 0; time < 3; time++) {
      const { generations, hello } = await start(values)
      expect(await letsIn((await start(known)).generations, hello())).to.equal(true)
      expect(await letsIn((await start(known)).generations, hello())).to.equal(true)
      await work(generations, 1)
      await start(values)
    }
  })

  it('admit a node that could not start for long, so that no other node saw its lives', async () => {
    const other = (await start(new Map())).generations
    const values: Values = new Map()
    const first = await start(values)
    expect(await letsIn(other, first.hello())).to.equal(true)
    await first.generations.stop()
    for (let time = 0; time < 1_000; time++) {
      await (await start(values)).generations.stop()
    }

    expect(await letsIn(other, (await start(values)).hello())).to.equal(true)
  })

  it('reject a directory that was restored from a snapshot, however often it is started', async () => {
    const known: Values = new Map()
    const other = (await start(known)).generations
    const values: Values = new Map()
    const { generations, hello } = await start(values)
    await letsIn(other, hello())
    const snapshot: Values = new Map(values)
    await work(generations, 1)
    other.heard('node', 'ab', hello().startId, generations.age)
    await other.stop()

    for (let time = 0; time < 5; time++) {
      const restored = await start(snapshot)
      await work(restored.generations, 3)
      expect(await letsIn(other, restored.hello())).to.equal(false)
      expect(await letsIn((await start(known)).generations, restored.hello())).to.equal(false)
    }
    expect(await letsIn(other, (await start(values)).hello())).to.equal(true)
  })

  it('reject the older one of two processes with copies of a directory', async () => {
    const other = (await start(new Map())).generations
    const values: Values = new Map()
    const { generations, hello } = await start(values)
    await letsIn(other, hello())
    const copy = await start(new Map(values))

    expect(await letsIn(other, copy.hello())).to.equal(true)
    await work(generations, 5)
    expect(await letsIn(other, hello())).to.equal(false)
    expect(await letsIn(other, copy.hello())).to.equal(true)
  })

  it('belong to one node: another one with the same directory does not affect it', async () => {
    const other = (await start(new Map())).generations
    const { hello } = await start(new Map())
    await other.greet('a liar', {
      ...hello(),
      startId: 'made up',
      generations: [{ startId: 'made up', age: Number.MAX_SAFE_INTEGER }]
    })

    expect(await letsIn(other, hello())).to.equal(true)
  })

  it('are considered wrong only if most of the other nodes report it', async () => {
    const { generations } = await start(new Map())
    const refused = (peer: string): boolean => generations.isStale(new StaleDirectoryError('this node'), peer)
    expect([refused('a'), refused('a'), refused('b')]).to.deep.equal([true, true, true])
    expect(generations.isStale(new StaleDirectoryError('another'), 'c')).to.equal(true)
    expect(generations.refusal).to.equal(undefined)
    refused('c')
    expect(generations.refusal).to.be.instanceOf(StaleDirectoryError).with.property('node', 'this node')
  })

  it("reject no node because the checking node's disk is full", async () => {
    const known: Values = new Map()
    const other = (await start(known)).generations
    const values: Values = new Map()
    const older = (await start(values)).hello
    expect(await letsIn(other, older())).to.equal(true)
    known.set = () => {
      throw new StorageError('no space is left')
    }

    expect(await letsIn(other, (await start(values)).hello())).to.equal(true)
    expect(await letsIn(other, older())).to.equal(false)
  })

  it('are saved later if the disk is full, and until then promises count for the previous life', async () => {
    const other = (await start(new Map())).generations
    const values: Values = new Map()
    const first = await start(values)
    expect(await letsIn(other, first.hello())).to.equal(true)

    const set = values.set.bind(values)
    values.set = () => {
      throw new StorageError('no space is left')
    }
    const { generations, hello } = await start(values)
    expect(await letsIn(other, hello())).to.equal(true)
    values.set = set
    await clock.advance(10_000)
    expect(generations.announce()).to.have.length(2)
    expect(await letsIn(other, hello())).to.equal(true)
    expect(await letsIn(other, first.hello())).to.equal(false)
  })

  it('do not reject a node that sends none, because it could not save its start', async () => {
    const other = (await start(new Map())).generations
    await letsIn(other, (await start(new Map())).hello())

    expect(await letsIn(other, { cluster: 'a cluster', incarnation: 'ab', startId: 'old', generations: [] })).to.equal(
      true
    )
    expect(
      await failureOf((async () => {
        await other.greet('node', (await start(new Map())).hello())
      })())
    ).to.be.instanceOf(StaleDirectoryError)
  })
})
