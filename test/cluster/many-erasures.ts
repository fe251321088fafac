/** Erases records one by one on a virtual cluster, and checks that nothing brings them back. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { encodeErasureFile, idToHash, signCommand, stampCommand, verifyErasureFile } from '../../src/chain/index.js'
import { encodeRuns } from '../../src/chain/run-codec.js'
import { encodeState } from '../../src/cluster/state/catalog-state.js'
import { currentCatalog } from '../../src/features/backup/sources/catalog-replay.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { eventually } from './eventually.js'
import { mountStore } from './memory-directory.js'
import { VirtualCluster } from './virtual-cluster.js'
import { erasedInCluster } from './erasure-reports.js'
import type { Client, Stream, StreamRecord } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/many-erasures'
const SECRET = 'secret of '
const HOUR_MS = 3_600_000
/** This many requests are made in each minute, which is well within the catalog's limit for commands. */
const PER_MINUTE = 500
/** So many of the first and of the last requests are made with `erase`, which is too slow for all on the simulator. */
const VIA_CLIENT = 20
/** the node that is down during all erasures */
const ABSENT = 2
/** The pipeline copies the records of one in this many people. */
const COPIED_EVERY = 500
const PIPELINE = {
  name: 'copy',
  map: (block: StreamRecord) => Number(block.text().split(' ').at(-1)) % COPIED_EVERY === 0 ? block.data : undefined
}

export class ManyErasures {
  #cluster: VirtualCluster
  #client: Client
  readonly #count: number
  readonly #store: MemoryStore
  readonly #report: (line: string) => void

  private constructor (cluster: VirtualCluster, client: Client, count: number, report: (line: string) => void) {
    this.#cluster = cluster
    this.#client = client
    this.#count = count
    this.#store = cluster.world.bucket.newMemory()
    this.#report = report
  }

  /** @param report - receives a line after each step that has passed */
  static async run (count: number, report: (line: string) => void = () => {}): Promise<void> {
    const cluster = await VirtualCluster.start(3, { closed: true })
    const run = new ManyErasures(cluster, await cluster.operator(), count, report)
    const unmount = mountStore(BACKUP, run.#store)
    try {
      const heights = await run.#write()
      await run.#eraseAsFormerOfficer()
      await run.#erase(heights)
      await run.#readTombstone()
      await run.#forward()
      await run.#list(heights)
      await run.#restart()
      await run.#repair()
      await run.#restore()
    } finally {
      unmount()
      await run.#cluster.stop()
    }
  }

  /** Writes and copies the records. Returns the heights of those to erase, no two of which adjoin. */
  async #write (): Promise<number[]> {
    const settings = { segmentBytes: 1024 * 1024 }
    const people = await this.#client.createStream('people', { content: 'bytes', ...settings })
    const copies = await this.#client.createStream('copies', { content: 'bytes', ...settings })
    const writer = people.writer({ batchBytes: 1024 })
    for (let number = 0; number < this.#count; number++) {
      writer.write(`kept ${number}`)
      if (!writer.write(`${SECRET}${number}`)) {
        await writer.drained()
      }
    }
    await writer.close()
    await people.lock()
    await people.pipe(copies, PIPELINE)
    await this.#long(backup(this.#client, BACKUP))
    const heights = []
    for await (const block of people.stream()) {
      if (block.text().startsWith(SECRET)) {
        heights.push(block.height)
      }
    }
    this.#report(`wrote ${2 * this.#count} records, copied some with a pipeline, and backed both streams up`)

    return heights
  }

  /** Erases a key of a table with a key that then loses its permission. */
  async #eraseAsFormerOfficer (): Promise<void> {
    const client = this.#client
    const table = (await client.createStream('addresses', { compact: true })).table()
    await table.put('ada', 'an address', { sign: true })
    const officer = await this.#cluster.connect()
    await client.access.grant({ subject: officer.peerId, rights: ['admin'], streams: 'addresses' })
    await (await officer.openStream('addresses')).eraseKey('ada', { delayMs: 0 })
    await client.access.revoke({ subject: officer.peerId, streams: 'addresses' })
    await officer.close()
  }

  async #readTombstone (): Promise<void> {
    const table = (await this.#open('addresses')).table()
    expect(await table.get('ada', { authors: [this.#client.peerId] })).to.equal(undefined)
    this.#report("a reader with authors accepts a former officer's tombstone")
  }

  async #erase (heights: readonly number[]): Promise<void> {
    const cluster = this.#cluster
    await cluster.stopNode(ABSENT)
    const people = await this.#open('people')
    const beganMs = cluster.now()
    const viaClient = async (some: readonly number[]): Promise<void> => {
      for (const height of some) {
        await people.erase([height], { delayMs: 0, reference: `ticket-${height}` })
      }
    }
    await viaClient(heights.slice(0, VIA_CLIENT))
    const bulk = heights.slice(VIA_CLIENT, -VIA_CLIENT)
    for (let first = 0; first < bulk.length; first += PER_MINUTE) {
      await this.#appendRequests(people, bulk.slice(first, first + PER_MINUTE))
      await cluster.sleep(60_000)
    }
    await viaClient(heights.slice(-VIA_CLIENT))
    const minutes = Math.round((cluster.now() - beganMs) / 60_000)
    this.#report(`made ${heights.length} requests in ${minutes} virtual minutes, while one of three nodes was down`)

    expect(cluster.filesWith(`${SECRET}0`).filter(path => path.includes(people.id))).to.not.deep.equal([])
    await cluster.startNode(ABSENT)
    expect((await this.#long(erasedInCluster(people, 600_000))).statements).to.have.length(3)
    expect(cluster.filesWith(SECRET).filter(path => path.includes(people.id))).to.deep.equal([])
    this.#report('that node has returned, and all nodes have destroyed the data')
  }

  /** Writes signed requests to the catalog as a node does, without the many calls with which it checks each of them. */
  async #appendRequests ({ id }: Stream, heights: readonly number[]): Promise<void> {
    const { file: { cluster }, operatorKey } = this.#cluster
    const client = this.#cluster.node(0).client()
    const writer = (await client.openPartition(cluster)).writer()
    const issuedAt = systemClock.nowMicros()
    const signing = { cluster, signer: signerOf(operatorKey), issuedAt }
    for (const from of heights) {
      const erasureRequested = {
        streamId: idToHash(id),
        runs: encodeRuns([{ from, to: from + 1 }]),
        delayMs: 0,
        reference: `ticket-${from}`,
        lastHash: new Uint8Array(0)
      }
      const command = await signCommand({ erasureRequested }, { ...signing, nonce: systemClock.randomHex(16) })
      writer.write(stampCommand(command, issuedAt))
    }
    await writer.close()
    await client.close()
  }

  async #forward (): Promise<void> {
    const copies = await this.#open('copies')
    await this.#long((await this.#open('people')).pipe(copies, PIPELINE))
    await this.#cluster.sleep(1_000)
    const pending = (await copies.erasures.list()).filter(({ due }) => due == null)
    // A pipeline gives the copies of merged requests a delay of their own.
    for (const { ranges } of pending) {
      await copies.erase(ranges.map(({ from }) => from), { delayMs: 0 })
    }
    for (const { height } of pending) {
      await copies.erasures.cancel(height)
    }
    await this.#long(erasedInCluster(copies, 600_000))
    await this.#check('the pipeline has passed the erasures on')
  }

  async #list (heights: readonly number[]): Promise<void> {
    const people = await this.#open('people')
    const listed = await this.#long(people.erasures.list())
    const rows = listed.map(({ ranges, reference, by, due }) => ({ ranges, reference, by, isDue: due != null }))
    expect(rows.sort((a, b) => a.ranges[0]!.from - b.ranges[0]!.from)).to.deep.equal(heights.map(from => ({
      ranges: [{ from, to: from + 1 }],
      reference: `ticket-${from}`,
      by: this.#client.peerId,
      isDue: true
    })))

    const file = encodeErasureFile([await people.erasures.evidence(await people.erasures.report())])
    const [proven] = await verifyErasureFile(file, verifySignature, { stream: people.id })
    expect(proven!.erasures.flatMap(({ ranges }) => ranges)).to.have.length(heights.length)
    const state = await this.#long(
      currentCatalog(this.#client, this.#cluster.file.cluster, new AbortController().signal)
    )
    this.#report(
      `all requests are listed, and the signed statements cover them. The catalog's state has ${
        encodeState(state).length
      } bytes`
    )
  }

  async #restart (): Promise<void> {
    for (const index of [0, 1, 2]) {
      await this.#cluster.stopNode(index)
    }
    await Promise.all([0, 1, 2].map(async index => await this.#cluster.startNode(index)))
    await this.#check('after a restart of all nodes')
  }

  async #repair (): Promise<void> {
    const cluster = this.#cluster
    const { id } = await this.#open('people')
    const intact = await cluster.dataFiles(0, id, 1)
    const path = cluster.pathsOf(0, id).find(path => path.endsWith([...intact.keys()][0]!))!
    const bytes = Buffer.from(cluster.files(0).get(path)!)
    const at = bytes.indexOf('kept 0')
    cluster.writeFile(0, path, bytes.fill(0, at, at + 4))
    await this.#long(this.#client.scrub())
    await eventually('the file is repaired', () => cluster.files(0).get(path)?.includes('kept 0'), HOUR_MS)
    await this.#check('after the repair of the segment with the oldest erasures')
  }

  async #restore (): Promise<void> {
    await this.#long(backup(this.#client, BACKUP))
    expect([...this.#store.objects].filter(([, { data }]) => Buffer.from(data).includes(SECRET))).to.deep.equal([])
    this.#cluster = await this.#long(this.#cluster.replace(this.#store, { run: 1 }))
    this.#client = await this.#cluster.operator()
    expect((await this.#long(restore(this.#client, BACKUP))).skipped).to.deep.equal([])
    await this.#check('after a restore of the run from before the erasures')

    const people = await this.#open('people')
    await people.erase([0], { delayMs: 0 })
    expect(await this.#long(people.erasures.list())).to.have.length(this.#count + 1)
    this.#report('the restored cluster accepts another erasure, and lists all of them')
  }

  /** Checks that both streams have exactly the kept records, and that no file of a node has an erased one. */
  async #check (step: string): Promise<void> {
    for (const [name, every] of [['people', 1], ['copies', COPIED_EVERY]] as const) {
      let number = 0
      for await (const block of (await this.#open(name)).stream({ fresh: true })) {
        expect(block.text()).to.equal(`kept ${number}`)
        number += every
      }
      expect(number).to.be.within(this.#count, this.#count + every - 1)
    }
    expect(this.#cluster.filesWith(SECRET)).to.deep.equal([])
    this.#report(`${step}: all kept records are served, no erased one is, and no file has one`)
  }

  async #open (name: string): Promise<Stream> {
    return await this.#client.openStream(name)
  }

  async #long<T> (work: Promise<T>): Promise<T> {
    return await this.#cluster.time.within('a step has ended', work, HOUR_MS)
  }
}
