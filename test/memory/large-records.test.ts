/**
 * Buffers and maps must not cause full garbage collections, which double a node's CPU time for large records. If a test
 * here fails, look for a new callback that keeps a request in a long-lived `Set` or `Map`, or for a large buffer that
 * isn't allocated through `src/base/garbage.ts`.
 */
import { readFile } from 'node:fs/promises'
import { expect } from 'chai'
import { addon } from '../../src/base/addon.js'
import { eventually } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import { lacks, needs } from '../needs.js'
import type { Stream } from '../../src/api/surface.js'

const RECORD = Buffer.alloc(16 * 1024, 'large')
const RECORDS_PER_GIB = 2 ** 30 / RECORD.length

describe('three nodes with a GiB of large records', () => {
  let cluster: ProcessCluster
  let stream: Stream

  async function countInFiles (pathOf: (index: number) => string, pattern: RegExp): Promise<number> {
    const texts = await Promise.all(cluster.nodes.map(async (_, index) => await readFile(pathOf(index), 'utf8')))

    return texts.join('\n').match(pattern)?.length ?? 0
  }
  const collections = async (): Promise<number> =>
    await countInFiles(index => `${cluster.data(index)}.log`, /full collection/g)
  const maps = async (pattern: RegExp): Promise<number> =>
    await countInFiles(index => `/proc/${cluster.node(index).pid}/maps`, pattern)

  async function write (count: number): Promise<void> {
    const writer = stream.writer({ ack: 'all', ackTimeoutMs: 60_000, inFlightBytes: 2 * 1024 * 1024 })
    for (let record = 0; record < count; record++) {
      if (!writer.write(RECORD)) {
        await writer.drained()
      }
    }
    await writer.close()
  }

  before(async function () {
    needs(this, '/proc')
    if (addon.maps == null) {
      lacks(this, 'the addon')
    }
    const preload = new URL('full-collections.js', import.meta.url)
    cluster = await ProcessCluster.start(3, { preload, settings: ['--trim-delay', '0s'] })
    stream = await (await cluster.operator()).createStream('large', { content: 'bytes' })
    await write(RECORDS_PER_GIB / 16)
  })
  after(async () => {
    await cluster?.stop()
  })

  it('write them with few full collections', async () => {
    const before = await collections()
    await write(RECORDS_PER_GIB)
    expect(await collections() - before).to.be.at.most(12)
  })

  it('read them with few full collections', async () => {
    const before = await collections()
    let count = 0
    for await (const batch of stream.frames({ limit: RECORDS_PER_GIB })) {
      count += batch.count
    }
    expect(count).to.equal(RECORDS_PER_GIB)
    expect(await collections() - before).to.be.at.most(6)
  })

  it('release the maps of trimmed files while they are busy', async () => {
    const ofFirstSegments = new RegExp(`${stream.id}/0*[0-9]\\b.*\\.data`, 'g')
    expect(await maps(ofFirstSegments)).to.be.above(0)
    await stream.trim({ before: RECORDS_PER_GIB })
    await eventually('no node maps a trimmed file', async () => {
      await write(16)
      return await maps(ofFirstSegments) === 0
    }, 120_000)
  })
})
