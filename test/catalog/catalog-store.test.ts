import { Events } from '../../src/base/events.js'
import { expect } from 'chai'
import { unlessAborted } from '../../src/base/abort.js'
import { systemClock } from '../../src/base/clock.js'
import { StorageError } from '../../src/base/errors.js'
import { encodeStreamsNamed, sha256, streamIdOf } from '../../src/chain/index.js'
import { CatalogActor } from '../../src/cluster/catalog.js'
import { inheritedState } from '../../src/cluster/catalog-snapshot.js'
import { memoryLog } from '../actors/fixtures.js'
import { failureOf } from '../cluster/eventually.js'
import { CatalogStore } from '../../src/cluster/catalog-store.js'
import { applyBlock, encodeState, partOf } from '../../src/cluster/state/catalog-state.js'
import { streams } from '../../src/cluster/state/streams.js'
import { verifySignature } from '../chain/examples.js'
import { catalogGenesis, START, STRANGER, streamGenesis } from './commands.js'
import { ManualClock } from '../manual-clock.js'
import { idleCatalog } from './idle-catalog.js'
import { MapValues } from '../fuzz/map-values.js'
import type { FollowedBlock } from '../../src/cluster/catalog-store.js'
import type { CatalogSnapshotPart } from '../../src/protocols/admin/service.js'

describe("a node's stored catalog state", () => {
  const genesis = catalogGenesis()

  it('is restored after every start, regardless of what was written last', async () => {
    const values = new Map<string, Uint8Array>()
    let writes = 0
    const storage = {
      erasedPages: new MapValues(),
      getValue: async (name: string) => values.get(name),
      putValue: async (name: string, value: Uint8Array) => {
        writes += name === 'catalog/snapshot' ? 0 : 1 // here each block begins a segment
        values.set(name, value)
      }
    }
    const load = async (): Promise<CatalogStore> => await CatalogStore.load(storage, genesis, verifySignature)
    let followed = await load()
    expect(followed.state.end).to.equal(0)

    // over several snapshots
    for (let height = 0; height < 1200; height += 2) {
      const data = height === 10
        ? Buffer.from('no command')
        : encodeStreamsNamed([streamGenesis(STRANGER, `stream-${height}`, { admins: Array<string>(3).fill(STRANGER) })])
      const block = { height, timestamp: START + height, data }
      await followed.keep([block])
      applyBlock(followed.state, {
        ...block,
        command: height === 10
          ? undefined
          : {
            change: {
              streamsNamed: {
                geneses: [streamGenesis(STRANGER, `stream-${height}`, { admins: Array<string>(3).fill(STRANGER) })]
              }
            }
          }
      })
      if (height % 300 === 0 || height > 1190) {
        const again = await load()
        expect(Buffer.from(encodeState(again.state)).equals(encodeState(followed.state)), `after ${height}`).to.equal(
          true
        )
        followed = again
      }
    }
    expect(partOf(followed.state, streams).byName.size).to.equal(600)
    expect(writes - 600, 'a snapshot after 64 writes, and after more once it is large').to.equal(8)
  })

  it('causes a disk error if it can not be read', async () => {
    const storage = {
      erasedPages: new MapValues(),
      getValue: async () => Buffer.from('no state'),
      putValue: async () => {}
    }

    expect(await CatalogStore.load(storage, genesis, verifySignature).catch((err: unknown) => err)).to.be.instanceOf(
      StorageError
    )
  })
})

describe('the catalog state that a joining node takes over', () => {
  const state = Buffer.from('a state')
  const [right, wrong] = [{ end: 5, hash: sha256(state) }, { end: 5, hash: sha256(Buffer.from('another')) }]
  const told = async (
    answers: Readonly<Record<string, CatalogSnapshotPart | undefined>>
  ): Promise<string | undefined> => {
    const found = await inheritedState(
      ['a', 'b', 'c'],
      async (peer, from) => {
        const answer = answers[peer]
        if (answer == null) {
          throw new Error('away')
        }
        return { ...answer, ...(from == null || answer.state != null ? {} : { state: state.subarray(from, from + 3) }) }
      },
      memoryLog(),
      3
    )

    return found == null ? undefined : Buffer.from(found).toString()
  }

  it('is what most shards have, and nothing if they differ or are away', async () => {
    expect(await told({ a: right, b: right, c: wrong })).to.equal('a state')
    expect(await told({ a: wrong, b: right, c: right })).to.equal('a state')
    expect(await told({ a: right, b: wrong })).to.equal(undefined)
    expect(await told({ a: right })).to.equal(undefined)
  })

  it('is rejected if it differs from what the shards agree on', async () => {
    expect(await told({ a: wrong, b: wrong, c: right })).to.equal(undefined)
    expect(await told({ a: { ...right, state: Buffer.alloc(0) }, b: right })).to.equal('a state')
  })

  it('comes from the next shard if one sends it byte by byte', async () => {
    const asked: string[] = []
    const found = await inheritedState(['a', 'b'], async (peer, from) => {
      if (from == null) {
        return right
      }
      asked.push(peer)
      return { ...right, state: peer === 'a' ? state.subarray(from, from + 1) : state }
    }, memoryLog())

    expect([Buffer.from(found!).toString(), asked]).to.deep.equal(['a state', ['a', 'b']])
  })

  it('is the state at the end of a segment, wherever it is resumed', async () => {
    const values = new Map<string, Uint8Array>()
    const storage = {
      erasedPages: new MapValues(),
      getValue: async (name: string) => values.get(name),
      putValue: async (name: string, value: Uint8Array) => {
        values.set(name, value)
      }
    }
    const first = CatalogStore.found(storage, catalogGenesis())
    const follow = async (followed: CatalogStore, heights: readonly number[]): Promise<void> => {
      for (const height of heights) {
        await followed.before({ height })
        applyBlock(followed.state, {
          height,
          timestamp: START + height,
          command: { change: { streamsNamed: { geneses: [streamGenesis(STRANGER, `stream-${height}`)] } } }
        })
      }
    }
    await follow(first, [0, 1, 2])
    expect(await first.snapshot()).to.equal(undefined)
    const ended = encodeState(first.state)
    await follow(first, [4, 5])
    expect(await first.snapshot()).to.deep.equal(ended)

    const joined = await CatalogStore.inherit({ ...storage, putValue: async () => {} }, ended, first.state.cluster)
    await follow(joined, [4, 5])
    expect(encodeState(joined.state)).to.deep.equal(encodeState(first.state))
    expect(await failureOf(CatalogStore.inherit(storage, ended, 'another cluster'))).to.have.property('message').that
      .includes('not of another cluster')
  })
})

describe('a node that stops just when the catalog has rolled to another segment', () => {
  it('still knows the state with which that segment began', async () => {
    const values = new Map<string, Uint8Array>()
    const storage = {
      erasedPages: new MapValues(),
      getValue: async (name: string) => values.get(name),
      putValue: async (name: string, value: Uint8Array) => {
        values.set(name, value)
      }
    }
    const followed = CatalogStore.found(storage, catalogGenesis())
    const block = (height: number): FollowedBlock => ({
      height,
      timestamp: START + height,
      data: encodeStreamsNamed([streamGenesis(STRANGER, `stream-${height}`)])
    })
    await followed.keep([block(0)])
    applyBlock(followed.state, {
      height: 0,
      timestamp: START,
      command: { change: { streamsNamed: { geneses: [streamGenesis(STRANGER, 'stream-0')] } } }
    })
    const ended = encodeState(followed.state)

    // a seal stands between them, and the second one is on disk when the process ends
    await followed.keep([block(2)])
    const again = await CatalogStore.load(storage, catalogGenesis(), verifySignature)
    expect(again.state.end).to.equal(3)
    expect(await again.snapshot()).to.deep.equal(ended)

    const full = {
      ...storage,
      putValue: async () => {
        throw new StorageError('no room')
      }
    }
    expect((await CatalogStore.load(full, catalogGenesis(), verifySignature)).state.end).to.equal(3)
  })
})

describe('a node that is asked to open a shard of a purged stream', () => {
  it('answers that the stream is removed, so that the request is not repeated', async () => {
    const clock = new ManualClock()
    const catalog = await idleCatalog(clock)
    const [purged, unknown] = ['purged', 'unknown'].map(name => streamIdOf(streamGenesis(STRANGER, name)))
    catalog.allStreams.purged.add(purged!)
    const answers = [purged!, unknown!].map(async stream =>
      await catalog.authorise(stream).catch((err: Error) => err.name)
    )
    await clock.advance(60_000)

    expect(await Promise.all(answers)).to.deep.equal(['StreamRemovedError', 'DeadlineError'])
    await catalog.stop()
  })
})

describe('a node that follows the catalog on a disk that is full for a while', () => {
  it('resumes where it was, also at the end of a segment of the catalog', async () => {
    const values = new Map<string, Uint8Array>()
    const refused = new Set<string>()
    const catalog = new CatalogActor({
      clusterFile: { genesisBytes: catalogGenesis() },
      catalogStream: {
        // a seal stands between them
        async *follow (from, signal) {
          yield* [0, 2].filter(height => height >= from).map(height => ({
            height,
            timestamp: START + height,
            data: encodeStreamsNamed([streamGenesis(STRANGER, `stream-${height}`)])
          }))
          await unlessAborted(new Promise(() => {}), signal)
        },
        snapshot: async () => undefined
      },
      events: new Events(),
      storage: {
        erasedPages: new MapValues(),
        getValue: async name => values.get(name),
        putValue: async (name, value) => {
          if (!refused.has(name)) {
            refused.add(name)
            throw new StorageError('no room')
          }
          values.set(name, value)
        }
      },
      verify: verifySignature,
      clock: systemClock,
      logger: memoryLog
    })
    await catalog.load()
    catalog.start()
    try {
      await catalog.reached(2, 5_000)
      expect([...catalog.streams].map(({ name }) => name)).to.deep.equal(['catalog', 'stream-0', 'stream-2'])
      expect([...refused]).to.include('catalog/snapshot')
    } finally {
      await catalog.stop()
    }
  })
})
