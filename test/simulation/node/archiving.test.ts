import { expect } from 'chai'
import { SealHistory } from '../../../src/actors/sealed/seal-history.js'
import { verifyProof } from '../../../src/chain/index.js'
import { createMarker } from '../../../src/features/archive/store/layout.js'
import { CATALOG_SEGMENT_BYTES } from '../../../src/node/start/cluster-file.js'
import { failureOf } from '../../cluster/eventually.js'
import { ArchivingCluster, SEGMENT_BYTES } from './archiving-cluster.js'
import { peerIdOf } from './keys.js'
import { onlyGiven } from '../../../src/base/undefined-options.js'
import type { Stream, StreamArchiveReport } from '../../../src/api/surface.js'

const HOUR_MS = 3_600_000
const OTHER_CLAIM = `claims/${'f'.repeat(32)}`

describe('nodes with an archive', () => {
  let cluster: ArchivingCluster
  let orders: Stream
  let texts: string[]
  let heights: number[]

  const start = async (prepare = (): void => {}, nodes = 3): Promise<void> => {
    cluster = new ArchivingCluster(1, { nodes })
    prepare()
    await cluster.pass(1_500)
    orders = await cluster.until(
      cluster.operator.createStream('orders', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    )
    ;[texts, heights] = [[], []]
  }
  const enable = async (keepLocalMs = 0, takeOver = false): Promise<unknown> =>
    await cluster.until(cluster.archive.enable({ keepLocalMs, takeOver }))
  /** Appends until so many segments are sealed. */
  const fill = async (sealed: number): Promise<void> => {
    while (Math.max(...files().flat()) < sealed) {
      texts.push(`order ${texts.length};`)
      heights.push(await cluster.until(cluster.append(orders, texts.at(-1)!)))
    }
  }
  const files = (): number[][] => cluster.machines.map(machine => cluster.filesOf(machine, orders.id))
  const onAll = (...numbers: number[]): number[][] => cluster.machines.map(() => numbers)
  const objects = (): number[] => cluster.bucket.objectsOf(orders.id).map(({ number }) => number)
  const keyOf = (number: number): string => cluster.bucket.objectsOf(orders.id).find(o => o.number === number)!.key
  const put = (key: string, data: Uint8Array = new Uint8Array(0), modifiedMs = 0): unknown =>
    cluster.bucket.memory.objects.set(key, { data, modifiedMs })
  const keys = (prefix = ''): string[] =>
    [...cluster.bucket.memory.objects.keys()].filter(key => key.startsWith(prefix))
  const report = async (): Promise<StreamArchiveReport> =>
    (await cluster.until(cluster.archive.status())).streams.find(({ name }) => name === 'orders')!
  const problems = async (): Promise<string> => (await cluster.until(cluster.archive.status())).problems.join('\n')
  const refusal = async (call: Promise<unknown>): Promise<string> => (await cluster.until(failureOf(call))).message
  const expectAllBlocks = async (): Promise<void> => {
    expect(await cluster.until(cluster.textsOf('orders'))).to.deep.equal(texts)
  }
  const restart = async (...machines: ArchivingCluster['machines']): Promise<void> => {
    machines.forEach(machine => {
      machine.die(true)
      machine.start(cluster.cluster)
    })
    await cluster.pass(3_000)
  }
  const unstated = async (): Promise<string[]> =>
    (await cluster.until(orders.erasures.report())).statements
      .map(({ places }) => places.filter(({ state }) => state !== 'done').map(({ detail }) => detail).join())
      .filter(left => left !== '')

  afterEach(() => {
    cluster.end()
  })

  it('seal and upload each partition of a quiet stream, also under a new master, but no empty segment', async () => {
    await start()
    await enable()
    await cluster.until(cluster.archive.configureStream(orders.id, { archiveAfterMs: 20_000 }))
    await cluster.until(orders.alter({ partitions: 3 }))
    const uploaded = (): number[] => orders.partitions.map(({ id }) => cluster.bucket.objectsOf(id).length)
    await cluster.pass(25_000)
    expect(uploaded()).to.deep.equal([1, 0, 0])

    await cluster.until(orders.append('late', { partition: 2 }))
    await restart(...cluster.machines)
    await cluster.pass(12_000)
    expect(uploaded()).to.deep.equal([1, 0, 0])
    await cluster.pass(40_000)
    expect(uploaded()).to.deep.equal([1, 0, 1])
  })

  it('archive everything on request, also a locked stream, and name the streams that are left out', async () => {
    await start()
    const flush = async (stream?: string): Promise<unknown> =>
      await cluster.until(cluster.archive.flush(onlyGiven({ stream })))
    expect(await refusal(cluster.archive.flush())).to.contain('the archive is disabled')
    await enable()
    const prices = await cluster.until(cluster.operator.createStream('prices', { compact: true }))
    expect(await refusal(cluster.archive.flush({ stream: prices.id }))).to.contain('prices is never archived')
    await fill(2)

    expect(await flush()).to.deep.equal({ flushed: ['orders'], skipped: ['prices'] })
    expect(objects()).to.deep.equal([0, 1, 2])
    await flush(orders.id)
    expect(await report()).to.include({ sealedBelow: 3, archivedBelow: 2, uploaded: 3, archiveAfterMs: HOUR_MS })
    await cluster.until(orders.lock())
    await flush(orders.id)
    expect(objects()).to.deep.equal([0, 1, 2, 3])
  })

  it("tie a partition to its stream's id, also if other nodes have it", async () => {
    await start()
    const wide = await cluster.until(
      cluster.operator.createStream('wide', { content: 'bytes', partitions: 3, replication: 1 })
    )
    await cluster.until(wide.append('far', { partition: 2 }))
    const proof = await cluster.until(wide.partitions[2]!.prove({ height: 0 }))

    expect(proof.link!.signatures).to.have.length(1)
    expect(await cluster.until(verifyProof(proof, cluster.operator.context.connector.verify, { stream: wide.id })))
      .to.include({ name: 'wide/2', isStreamConfirmed: true })
    await enable()
    await cluster.until(cluster.archive.flush())
    expect(keys(`streams/${wide.partitions[2]!.id}/links/`)).to.have.length(1)
  })

  it('upload their statements, and fail to wait for an erasure until cut-off objects are discarded', async () => {
    await start()
    await enable()
    await fill(2)
    await cluster.pass(3_000)
    const cutOff = keyOf(0).replace(/-\w{16}-/, `-${'0'.repeat(16)}-`)
    put(cutOff)
    await cluster.until(orders.erase([heights[0]!], { delayMs: 0 }))

    expect(await refusal(orders.erasures.gone())).to.contain('catenary archive discard orders').and.contain('1 object')
    expect(await cluster.until(cluster.archive.discard(orders.id, { dryRun: true }))).to.deep.equal([cutOff])
    expect(await cluster.until(cluster.archive.discard(orders.id))).to.deep.equal([cutOff])
    await cluster.until(orders.erasures.gone())
    expect([objects(), keys(`streams/${orders.id}/erasures/`).length]).to.deep.equal([[0, 1], 3])
  })

  it('upload each segment once, keep their copies as long as the stream says, and list only what they hold', async () => {
    await start()
    await enable(HOUR_MS)
    await fill(6)
    await cluster.pass(3_000)
    expect([objects(), files()]).to.deep.equal([[0, 1, 2, 3, 4, 5], onAll(0, 1, 2, 3, 4, 5, 6)])
    expect(await report()).to.include({ archivedBelow: 5, archived: 5, localCopies: 15, waiting: 0 })

    await cluster.until(cluster.archive.configureStream(orders.id, { keepLocalMs: 0, archive: false }))
    await fill(8)
    await cluster.pass(3_000)
    expect([objects().length, files()[0]!.length]).to.deep.equal([6, 9])

    await cluster.until(cluster.archive.configureStream(orders.id, { archive: true }))
    await cluster.pass(4_000)
    expect([objects().length, files()]).to.deep.equal([8, onAll(7, 8)])
    await restart(...cluster.machines)
    for (const { life } of cluster.machines) {
      const entries = await cluster.until(life!.storage!.segmentEntries(orders.id, 0, 100))
      expect(entries.map(({ number }) => number)).to.deep.equal([6, 7, 8])
    }
    await expectAllBlocks()
    const listed = async (last?: number): Promise<number[]> =>
      (await cluster.until(orders.info({ last }))).segments.map(({ number }) => number)
    const all = [0, 1, 2, 3, 4, 5, 6, 7, 8]
    expect([await listed(), await listed(10), await listed(4), await listed(1)]).to.deep.equal([
      all,
      all,
      [5, 6, 7, 8],
      [8]
    ])
  })

  it("don't archive compacted streams, or internal ones", async () => {
    await start()
    await enable()
    const table = await cluster.until(
      cluster.operator.createStream('table', { compact: true, segmentBytes: SEGMENT_BYTES })
    )
    await cluster.until(orders.group('billing').create())
    for (let count = 0; count < 30; count++) {
      await cluster.until(table.append({ key: 'k', value: 'x'.repeat(7_000) }))
    }
    await cluster.pass(3_000)

    expect(keys('streams/')).to.deep.equal([])
    expect((await cluster.until(cluster.archive.status())).streams.map(({ name, mode }) => `${name} ${mode}`))
      .to.deep.equal(['orders on', 'table excluded'])
  })

  it('refuse to enable a location that not all of them reach, or that has something else', async () => {
    await start(() => {
      cluster.withoutArchive.add(cluster.machines[1]!)
    })
    const { memory } = cluster.bucket
    expect(await refusal(cluster.archive.enable())).to.contain('node-2').and.contain('without --archive')
    expect(keys()).to.deep.equal([])
    cluster.withoutArchive.clear()
    await restart(cluster.machines[1]!)

    put('photo.jpg')
    expect(await refusal(cluster.archive.enable())).to.contain('photo.jpg')
    for (
      const [format, id, words] of [
        ['backup', cluster.cluster.cluster, 'a backup'],
        ['archive', orders.id, orders.id]
      ] as const
    ) {
      memory.objects.clear()
      await createMarker(memory, { format, cluster: id })
      expect(await refusal(cluster.archive.enable({ takeOver: true }))).to.contain(words)
      expect(keys()).to.deep.equal(['catenary.json'])
    }
    memory.objects.clear()
    expect((await cluster.until(failureOf(cluster.client(peerIdOf(100)).cluster.archive.enable()))).name)
      .to.equal('NotAllowedError')

    cluster.bucket.faultOf = (operation, _, node) => operation === 'list' && node === 'node 2' ? 'failed' : undefined
    expect(await refusal(cluster.archive.enable())).to.contain("node-3 doesn't")
    expect((await cluster.until(cluster.archive.status())).enabled).to.equal(false)
  })

  it('only read once another history has claimed the archive, until they take it over', async () => {
    await start()
    await enable()
    await fill(3)
    await cluster.pass(3_000)
    put(OTHER_CLAIM)
    await cluster.pass(11_000)
    await fill(5)
    await cluster.pass(3_000)

    expect([objects(), files()]).to.deep.equal([[0, 1, 2], onAll(2, 3, 4, 5)])
    expect(await report()).to.include({ waiting: 2 })
    expect(await problems()).to.contain(OTHER_CLAIM)
    await expectAllBlocks()
    expect(await refusal(cluster.archive.enable())).to.contain('--take-over')

    await enable(0, true)
    await cluster.pass(10_000)
    expect([keys('claims/').length, files(), await problems()]).to.deep.equal([1, onAll(4, 5), ''])

    // an empty mount is no new archive
    const { memory } = cluster.bucket
    cluster.bucket.memory = cluster.bucket.newMemory()
    expect(await refusal(cluster.archive.enable())).to.contain('has archived segments')
    expect(keys()).to.deep.equal([])
    cluster.bucket.memory = memory
  })

  it('renew the claim after an hour, and add no other one while the store refuses it', async () => {
    await start()
    await enable()
    const [first] = keys('claims/')
    const refused = new Set<string>()
    cluster.bucket.faultOf = (operation, key) => operation === 'put' && refused.add(key).size > 0 ? 'failed' : undefined
    const anHourLater = async (): Promise<void> => {
      cluster.machines.forEach(({ wall }) => {
        wall.offsetMicros += HOUR_MS * 1000
      })
      await restart(...cluster.machines)
      await cluster.pass(70_000)
    }
    await anHourLater()
    expect([keys('claims/'), refused.size]).to.deep.equal([[first], 1])

    cluster.bucket.faultOf = () => undefined
    await anHourLater()
    expect(keys('claims/')).to.deep.equal([...refused])
  })

  it('upload a lost or damaged object again before they delete their copies, and report one that is gone', async () => {
    await start()
    await enable(HOUR_MS)
    await fill(4)
    await cluster.pass(3_000)
    cluster.bucket.memory.objects.delete(keyOf(0))
    cluster.bucket.damage(keyOf(1))
    cluster.bucket.memory.rules = ['expires after 30 days']
    await enable()
    await cluster.pass(3_000)
    expect(files()).to.deep.equal(onAll(0, 1, 2, 3, 4))

    cluster.bucket.memory.objects.delete(keyOf(2))
    expect(await problems()).to.contain('expires after 30 days')
    cluster.bucket.memory.rules = undefined
    await enable()
    await cluster.pass(20_000)
    expect(await problems()).to.contain("lifecycle rules can't be read")
    expect(files()).to.deep.equal(onAll(0, 1, 2, 3, 4))

    cluster.bucket.memory.rules = []
    await enable()
    await cluster.pass(40_000)
    expect(files()).to.deep.equal(onAll(3, 4))
    await expectAllBlocks()

    for (const { key } of cluster.bucket.objectsOf(orders.id).filter(({ number }) => number === 1)) {
      cluster.bucket.memory.objects.delete(key)
    }
    put(`streams/${orders.id}/notes.txt`)
    const { streams, problems: found, warnings } = await cluster.until(cluster.archive.status())
    expect(streams[0]).to.deep.include({ damaged: [{ number: 1, reason: 'it has no object' }], unknownNames: 1 })
    expect([found.length, warnings.length]).to.deep.equal([1, 1])
  })

  it('create a group without the archive, and without listing its segments, of which there may be very many', async () => {
    await start()
    await enable()
    await fill(4)
    await cluster.pass(3_000)
    const between = Reflect.get(SealHistory.prototype, 'between')
    let listed = 0
    SealHistory.prototype.between = async function (this: SealHistory, ...range) {
      const found = await between.apply(this, range)
      listed += found.length
      return found
    }
    cluster.bucket.memory.isDown = true
    try {
      await cluster.until(orders.group('billing', { from: 'start' }).create())
      expect(listed).to.equal(0)
      const { segments } = await cluster.until(orders.info())
      expect(segments.flatMap(({ number, archived }) => archived === true ? [number] : [])).to.deep.equal([0, 1, 2])
      expect(listed).to.equal(3)
    } finally {
      SealHistory.prototype.between = between
    }
  })

  it('name the remedy if a stream takes too long to list, and report it without a listing', async () => {
    await start()
    await enable()
    await fill(3)
    await cluster.pass(3_000)
    cluster.bucket.faultOf = (operation, key) => operation === 'list' && key.includes(orders.id) ? 30_000 : undefined

    expect(await refusal(cluster.archive.status())).to.contain('orders took more than 20 s').and.contain('--no-inspect')
    const swept = await cluster.until(cluster.archive.status({ inspect: false }))
    expect([swept.problems, swept.streams[0]!.archived]).to.deep.equal([[], 2])

    cluster.bucket.faultOf = () => 30_000
    expect(await problems()).to.contain("it hasn't answered within 20 s")
  })

  it("don't report segments as lost if they were started with another location", async () => {
    await start()
    await enable()
    await fill(3)
    await cluster.pass(3_000)
    cluster.bucket.memory = cluster.bucket.newMemory()
    await restart(...cluster.machines)

    expect(await refusal(cluster.textsOf('orders'))).to.contain('Check the location').and.not.contain('trim')
  })

  it('stop at three invalid objects of a segment, and keep their copies', async () => {
    await start()
    cluster.bucket.faultOf = (operation, key) =>
      operation === 'get' && key.includes('/0000000001-') ? 'damaged' : undefined
    await fill(4)
    await enable()
    await cluster.pass(20_000)

    expect([objects().filter(number => number === 1).length, files()]).to.deep.equal([3, onAll(1, 2, 3, 4)])
    expect(await report()).to.include({ archivedBelow: 1, damagedCount: 1 })
  })

  it("take a writer's data with little room, although the first uploader fails and the store stops", async () => {
    await start(() => {
      cluster.roomBytes = CATALOG_SEGMENT_BYTES + 10 * SEGMENT_BYTES
    })
    await enable(HOUR_MS)
    let broken: string | undefined
    cluster.bucket.faultOf = (operation, key, node) =>
      operation === 'put' && key.endsWith('.segment') && (broken ??= node) === node ? 'failed' : undefined
    await fill(15)
    cluster.bucket.memory.isDown = true
    void cluster.sleep(10_000).then(() => {
      cluster.bucket.memory.isDown = false
    })
    await fill(40)

    // sealed files shrink to their blocks, so that eleven fit next to the open one
    expect(files().filter(numbers => numbers.length > 12)).to.deep.equal([])
    // five minutes for a rank, or one for a record, would take far longer
    expect(cluster.timeline.nowMs).to.be.below(90_000)
    await expectAllBlocks()
  })

  it('copy no archived segment to a new disk, and retire a shard that has missed its seal', async () => {
    await start()
    await enable()
    await fill(1)
    const [wiped, away] = [cluster.machines[0]!, cluster.machines[1]!]
    away.die(true)
    await fill(7)
    await cluster.pass(4_000)
    away.start(cluster.cluster)
    await cluster.pass(25_000)
    const { archivedBelow } = await report()
    expect(Math.min(...files().flat())).to.equal(archivedBelow)

    await enable(HOUR_MS)
    await fill(archivedBelow + 5)
    await cluster.pass(3_000)
    const needed = (await report()).archivedBelow
    wiped.wipe()
    wiped.start(cluster.cluster)
    await cluster.pass(15_000)
    expect([files()[0]![0], files()[2]![0]]).to.deep.equal([needed, archivedBelow])
    expect(await wiped.life!.core!.whyUnready()).to.deep.equal([])
    await expectAllBlocks()
  })

  it('retire a shard that has missed its seal on a node that the stream has left', async () => {
    await start(undefined, 4)
    await enable()
    await fill(1)
    const away = cluster.machines.find(machine => cluster.filesOf(machine, orders.id).includes(1))!
    away.die(true)
    await cluster.pass(5_000)
    await fill(6)
    await cluster.pass(4_000)
    away.start(cluster.cluster)
    await cluster.pass(25_000)

    expect(cluster.filesOf(away, orders.id)).to.deep.equal([])
    await expectAllBlocks()
  })

  it("drain a node without copying its archived segments, and name the stream's new node for reading them", async () => {
    await start(undefined, 6)
    await enable(HOUR_MS)
    await fill(5)
    await cluster.pass(3_000)
    const holders = cluster.machines.filter(machine => cluster.filesOf(machine, orders.id).length > 0)
    const leaving = holders[0]!.peerId
    await cluster.until(cluster.operator.cluster.drain(leaving, { acceptFewerCopies: true }))
    await cluster.pass(15_000) // a new holder looks for its segments every 5 s
    await cluster.until(cluster.operator.cluster.remove(leaving))
    await cluster.pass(1_000)

    expect(cluster.machines.filter(machine => cluster.filesOf(machine, orders.id).some(number => number < 4)).length)
      .to.equal(holders.length)
    const { segments } = await cluster.until(
      cluster.client(peerIdOf(100)).openStream('orders').then(async stream => await stream.info())
    )
    const named = segments.map(({ shards }) => shards.map(({ peerId }) => peerId).sort())
    expect(named.slice(0, 4)).to.deep.equal(Array<unknown>(4).fill(named.at(-1)))
    await expectAllBlocks()
  })

  it('take the seals from the archive if no node has them', async () => {
    await start()
    await enable()
    await fill(5)
    await cluster.pass(3_000)
    for (const machine of cluster.machines) {
      await cluster.until(machine.life!.storage!.forgetStream(orders.id, 0))
    }
    await restart(...cluster.machines)
    await fill(7)
    await cluster.pass(3_000)

    await expectAllBlocks()
  })

  it('delete the objects of trimmed and purged streams, but never those with another seal or name', async () => {
    await start(() => {
      cluster.maintenance = { archiveSweepEveryMs: 5_000 }
    })
    await enable()
    await fill(4)
    await cluster.pass(3_000)
    const [foreign, unknown] = [keyOf(0).replace(/-\w{16}-/, `-${'0'.repeat(16)}-`), `streams/${orders.id}/notes.txt`]
    const [abandoned, recent] = [`${keyOf(2)}.${'a'.repeat(12)}.tmp`, `${keyOf(2)}.${'b'.repeat(12)}.tmp`]
    ;[foreign, unknown, abandoned].forEach(key => put(key))
    put(recent, undefined, Number.MAX_SAFE_INTEGER)
    const { segments } = await cluster.until(orders.info())
    await cluster.until(cluster.archive.disable())
    await cluster.until(orders.trim({ before: segments[2]!.baseHeight }))
    await cluster.pass(11_000)
    expect(objects()).to.deep.equal([0, 0, 1, 2, 3])

    await enable()
    await cluster.pass(16_000)
    expect(objects()).to.deep.equal([0, 2, 3, 4])
    expect(keys()).to.include.members([foreign, unknown, recent]).and.not.include(abandoned)
    expect(await report()).to.include({ foreignObjects: 1, unknownNames: 1, damagedCount: 0 })

    // only a version is left of an object that someone has deleted
    const [byHand, removed] = [keyOf(3), [] as string[]]
    cluster.bucket.memory.objects.delete(byHand)
    cluster.bucket.memory.versions.push({ key: byHand, data: new Uint8Array(1), modifiedMs: 0, version: 'earlier' })
    cluster.bucket.onRemoved = key => removed.push(key)
    await cluster.until(orders.remove({ graceMs: 0 }))
    await cluster.pass(12_000)
    expect(removed).to.include(byHand)
    expect(keys('streams/')).to.deep.equal([unknown])
  })

  it('delete the locked versions of trimmed and purged streams once their locks have ended', async () => {
    await start(() => {
      cluster.maintenance = { archiveSweepEveryMs: 5_000 }
      cluster.bucket.memory.versioning = { lockMs: 60_000 }
    })
    await enable()
    await fill(4)
    await cluster.pass(3_000)
    const versions = (): string[] =>
      cluster.bucket.memory.versions.map(({ key }) => key).filter(key => key.endsWith('.segment'))
    const [trimmed, byHand] = [keyOf(0), keyOf(1)]
    const { segments } = await cluster.until(orders.info())
    await cluster.until(orders.trim({ before: segments[1]!.baseHeight }))
    await cluster.bucket.memory.remove(byHand)
    await cluster.pass(16_000)
    expect(versions()).to.have.members([trimmed, byHand])
    expect(await report()).to.include({ retainedObjects: 1 })

    await cluster.pass(60_000)
    expect(versions(), 'the way back after a mistake').to.deep.equal([byHand])
    await fill(6)
    await cluster.pass(3_000)
    await cluster.until(orders.remove({ graceMs: 0 }))
    await cluster.pass(12_000)
    expect([keys('streams/'), versions().length > 0]).to.deep.equal([[], true])
    const warningsOf = async (inspect: boolean): Promise<string> =>
      (await cluster.until(cluster.archive.status({ inspect }))).warnings.join()
    const counted = `purged streams has deleted objects of which the bucket still keeps versions: ${versions().length}.`
    expect(await warningsOf(false)).to.contain(counted)
    expect(await warningsOf(true)).to.contain(counted)
    await cluster.pass(60_000)
    expect([versions(), await warningsOf(false)]).to.deep.equal([[], ''])
  })

  it('state an erasure only once no object, version or temporary file has the data', async () => {
    await start()
    await enable()
    await fill(3)
    await cluster.pass(3_000)
    const [old] = cluster.bucket.objectsOf(orders.id)
    const temporary = `${old!.key}.${'a'.repeat(12)}.tmp`
    const lock = { mode: 'COMPLIANCE', untilMs: old!.modifiedMs + 60_000 }
    cluster.bucket.memory.versions.push({ ...old!, data: new Uint8Array(1), version: 'locked', lock })
    put(temporary, undefined, Number.MAX_SAFE_INTEGER)
    await cluster.until(orders.erase([heights[0]!], { delayMs: 0 }))
    await cluster.pass(2_000)

    expect(cluster.bucket.keysWith(texts.shift()!)).to.deep.equal([])
    expect(cluster.bucket.objectsOf(orders.id).map(({ form }) => form)).to.deep.equal([1, 0, 0])
    await cluster.pass(2_000)
    expect((await unstated()).filter(reason => reason.includes(old!.id))).to.have.length(3)
    cluster.bucket.memory.objects.delete(temporary)
    await cluster.pass(20_000)
    expect(await unstated()).to.deep.equal(Array(3).fill("the bucket's object lock retains the data"))
    await cluster.pass(60_000)
    await cluster.pass(10_000)
    expect(await unstated()).to.deep.equal([])
    await restart(cluster.machines[0]!)
    expect(await unstated()).to.deep.equal([])
    await expectAllBlocks()
  })

  it('leave a locked object alone until its lock ends, report that date, and then lock the new one for a day', async () => {
    await start(() => {
      cluster.bucket.memory.versioning = { lockMs: 10 * 60_000 }
    })
    await enable()
    await fill(3)
    await cluster.pass(3_000)
    const { memory } = cluster.bucket
    const { untilMs } = memory.objects.get(keyOf(0))!.lock!
    const locked = keys('streams/').filter(key => key.endsWith('.segment'))
    const archiveLines = async (): Promise<unknown> =>
      (await cluster.until(orders.erasures.report())).places.filter(({ kind }) => kind === 'archive')
        .map(({ state, until }) => [state, until])
    for (const height of heights.slice(0, 2)) {
      await cluster.until(orders.erase([height], { delayMs: 0 }))
      await cluster.pass(15_000)
    }
    const erased = texts.splice(0, 2)
    expect(await archiveLines()).to.deep.equal([['kept', untilMs * 1000]])
    expect(keys('streams/').filter(key => key.endsWith('.segment'))).to.deep.equal(locked)
    await expectAllBlocks()

    await cluster.pass(10 * 60_000)
    expect(await archiveLines()).to.deep.equal([['done', undefined]])
    expect(erased.flatMap(text => cluster.bucket.keysWith(text))).to.deep.equal([])
    const { lock, modifiedMs } = memory.objects.get(keyOf(0))!
    expect(lock!.untilMs - modifiedMs).to.be.closeTo(24 * HOUR_MS, 1_000)
  })

  it('ask an operator to let the bucket delete versions, and finish the erasure afterwards', async () => {
    await start(() => {
      cluster.bucket.memory.versioning = { refusesDeletions: true }
    })
    await enable()
    await fill(3)
    await cluster.pass(3_000)
    await cluster.until(orders.erase([heights[0]!], { delayMs: 0 }))
    await cluster.pass(30_000)
    const { state, places } = await cluster.until(orders.erasures.report())
    expect([state, places.at(-1)!.detail.includes('lifecycle rule')]).to.deep.equal(['your action', true])

    cluster.bucket.memory.versioning = {}
    await cluster.pass(60_000)
    expect((await cluster.until(orders.erasures.report())).state).to.equal('done')
    expect(cluster.bucket.keysWith(texts[0]!)).to.deep.equal([])
  })

  it('keep a full file of erasures, and list only the later erasures in the next one', async () => {
    await start()
    await enable()
    const many = await cluster.until(cluster.operator.createStream('many', { content: 'bytes' }))
    const writer = many.writer({ batchBytes: 16 * 1024 })
    Array.from({ length: 96_000 }, () => writer.write('x'))
    await cluster.until(writer.close())
    const listed = (): string[] =>
      keys(`streams/${many.id}/erasures/`).map(key => /-(\d+-\d+)-\w+\.json$/.exec(key)![1]!).sort()
    const everyOther = (from: number): number[] => Array.from({ length: 15_000 }, (_, at) => from + 2 * at)
    for (const erased of [everyOther(0), everyOther(30_000), everyOther(60_000), [95_000], [95_002]]) {
      await cluster.until(many.erase(erased, { delayMs: 0 }))
      await cluster.pass(90_000)
    }

    expect(listed()).to.deep.equal(['0-3', '0-3', '0-3', '3-5', '3-5', '3-5'])
  })

  it('state no erasure while an earlier upload may still arrive, also after a restart', async () => {
    await start()
    await enable()
    let uploader: string | undefined
    cluster.bucket.faultOf = (operation, key, node) => {
      const isFirst = operation === 'put' && key.endsWith('.segment') && uploader == null
      uploader ??= isFirst ? node : undefined
      return isFirst ? 30_000 : undefined
    }
    await fill(1)
    await cluster.pass(1_500)
    await cluster.until(orders.erase([heights[0]!], { delayMs: 0 }))
    await cluster.pass(14_000)
    expect(await unstated()).to.have.length(1)
    await restart(cluster.machines.find(({ name }) => name === uploader)!)
    await cluster.pass(20_000)
    expect([cluster.bucket.keysWith(texts[0]!).length, (await unstated()).length]).to.deep.equal([1, 1])

    await cluster.pass(42_000)
    expect([cluster.bucket.keysWith(texts[0]!), await unstated()]).to.deep.equal([[], []])
  })
})
