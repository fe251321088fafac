import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { NoSpaceError, StreamLockedError, StreamUnavailableError } from '../../src/base/errors.js'
import { Events } from '../../src/base/events.js'
import { decodeGenesis } from '../../src/chain/index.js'
import { resolveSettings } from '../../src/client/stream-settings.js'
import { CatalogActor } from '../../src/cluster/catalog.js'
import { applyBlock } from '../../src/cluster/state/catalog-state.js'
import { StreamCreator } from '../../src/node/services/stream-creator.js'
import { Placement } from '../../src/placement/placement.js'
import { memoryLog } from '../actors/fixtures.js'
import { ALICE, catalogGenesis, NODE, signed } from '../catalog/commands.js'
import { verifySignature } from '../chain/examples.js'
import { failureOf } from '../cluster/eventually.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import type { StreamId } from '../../src/chain/index.js'
import type { StreamCreatorOptions } from '../../src/node/services/stream-creator.js'
import type { PlacementOptions } from '../../src/placement/placement.js'

const MIB = 1024 * 1024

describe('a node that creates partitions', () => {
  let catalog: CatalogActor
  let creator: StreamCreator
  /** how many more entries are written before the node fails */
  let entriesLeft: number
  let roomBytes: number
  /** what is wrong with the last partition */
  let trouble: 'locked' | 'no master' | undefined

  beforeEach(async () => {
    ;[entriesLeft, roomBytes, trouble] = [Infinity, Infinity, undefined]
    const storage = await MemoryStorage.make()
    catalog = new CatalogActor({
      clusterFile: { genesisBytes: catalogGenesis() },
      catalogStream: { async *follow () {}, snapshot: async () => undefined },
      events: new Events(),
      storage,
      verify: verifySignature,
      clock: systemClock,
      logger: memoryLog
    })
    const { incarnation } = decodeGenesis(catalogGenesis()).descriptor.shards[0]!
    const members = [{ peerId: NODE, zone: '', incarnation }]
    const limit = new AbortController()
    creator = new StreamCreator({
      self: NODE,
      catalog,
      catalogStream: {
        append: async (data: Uint8Array) => {
          if (entriesLeft-- <= 0) {
            throw new Error('the node has failed')
          }
          const height = catalog.state.end
          catalog.tell({ type: 'block', block: { height, timestamp: systemClock.nowMicros(), data } })
          return height
        },
        catchUp: async () => {},
        recheck: async () => {}
      },
      features: { checkGrowth: async () => {} },
      changeQuota: { count: () => {} },
      members: { cells: () => members },
      placement: new Placement({
        self: NODE,
        shards: { masterships: 0 },
        storage: {
          incarnation,
          get roomBytes () {
            return roomBytes
          }
        },
        peers: { cells: () => members },
        clock: systemClock
      } as unknown as PlacementOptions),
      shards: { open: async () => {} },
      client: {
        openPartition: async (id: StreamId) => {
          const { settings } = catalog.byStream(id)!.genesis.descriptor
          const own = id === catalog.partitionsOf(id).at(-1)!.stream ? trouble : undefined
          return {
            tail: async () => {
              if (own === 'no master') {
                limit.abort()
                limit.signal.throwIfAborted()
              }
            },
            info: async () => ({ settings, locked: own === 'locked' })
          }
        }
      },
      clock: { ...systemClock, timeout: () => limit.signal }
    } as unknown as StreamCreatorOptions)
  })
  afterEach(async () => {
    await catalog.stop()
  })

  const create = async (partitions: number, nonce = '11'.repeat(16)): Promise<StreamId> =>
    (await creator.create({ settings: resolveSettings('orders', { partitions }, ALICE), nonce }, ALICE)).stream
  const grow = async (partitions: number): Promise<StreamId[]> => {
    const { stream, genesis } = catalog.byName('orders')!
    const settings = { ...genesis.descriptor.settings, replication: 2, partitions }
    const timestamp = systemClock.nowMicros()
    const command = signed(ALICE, { partitionsAllowed: { streamId: stream, settings } }, timestamp)
    applyBlock(catalog.state, { height: catalog.state.end, timestamp, command })

    return await creator.addPartitions({ stream, partitions }, ALICE)
  }
  const count = (): number => catalog.partitionCount(catalog.byName('orders')!.stream)

  it('finishes an interrupted creation when it is requested again', async () => {
    entriesLeft = 1
    await failureOf(create(1024))
    const first = catalog.byName('orders')!.stream
    expect(count()).to.equal(0)

    entriesLeft = Infinity
    expect([await create(1024), count()]).to.deep.equal([first, 1024])
    expect(await failureOf(create(1024, '22'.repeat(16)))).to.have.property('name', 'StreamExistsError')
  })

  it('finishes an interrupted growth, and accepts no other count until then', async () => {
    await create(2)
    entriesLeft = 1
    await failureOf(grow(500))
    entriesLeft = Infinity
    expect((await failureOf(grow(600))).message).to.include('it is still getting 500')
    expect(count()).to.equal(2)

    expect(await grow(500)).to.have.length(500)
  })

  it('gives new partitions the signed settings, accepts the same count again, and no lower one', async () => {
    await create(2)
    const ids = await grow(3)

    expect(catalog.byStream(ids[2]!)!.genesis.descriptor.settings).to.include({ replication: 2, partitions: 3 })
    expect(await grow(3)).to.deep.equal(ids)
    expect((await failureOf(grow(2))).message)
      .to.equal("orders can't have 2 partitions: it has 3, and partitions can't be removed")
  })

  it('adds none that no admin has signed for, which a dry run does not need', async () => {
    const request = { stream: await create(2), partitions: 3 }
    await creator.checkAddPartitions(request, ALICE)

    expect(await failureOf(creator.addPartitions(request, ALICE))).to.include({
      name: 'InvalidArgumentError',
      message:
        'No admin of orders has signed for 3 partitions with these settings. Add them with: catenary stream alter orders --partitions 3'
    })
  })

  it('adds none while a partition is locked or has no master', async () => {
    await create(2)

    trouble = 'locked'
    expect(await failureOf(grow(3))).to.be.instanceOf(StreamLockedError).with.property('stream', 'orders/1')
    trouble = 'no master'
    expect(await failureOf(grow(3))).to.be.instanceOf(StreamUnavailableError)
    expect(count()).to.equal(2)
  })

  it('creates none unless the disks have space for all', async () => {
    roomBytes = 36 * MIB

    expect(await failureOf(create(5))).to.be.instanceOf(NoSpaceError)
      .that.includes({ neededBytes: 40 * MIB, availableBytes: 32 * MIB })
    expect(catalog.byName('orders')).to.equal(undefined)
  })
})
