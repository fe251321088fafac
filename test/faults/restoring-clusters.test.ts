/** New nodes continue a lost cluster from its backup. `test/end-to-end/disaster.test.ts` has the applications. */
import { copyFile, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { backup, restore, verifyBackup } from '../../src/features/backup/index.js'
import { BlockKind, verifyProof } from '../../src/chain/index.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { runCommand } from '../cluster/run-command.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { Listed } from '../../src/cli/output/stream-list.js'
import type { RestorePlan } from '../../src/features/backup/index.js'
import type { Client, Stream } from '../../src/api/surface.js'

const SETTINGS = { segmentBytes: 64 * 1024 }

async function blocksOf (stream: Stream): Promise<Array<{ readonly token: string, readonly height: number }>> {
  return (await collect(stream.stream({ fresh: true })))
    .map(block => ({ text: block.text().trimEnd(), height: block.height, token: block.token, at: block.timestamp }))
}

async function write (stream: Stream, count: number): Promise<void> {
  for (let number = 0; number < count; number++) {
    await stream.append(`${stream.name} ${number}`.padEnd(6_000))
  }
}

describe('a restore of a whole cluster', () => {
  let home: string
  let folder: string
  let cluster: LocalCluster
  let client: Client

  /** Destroys the cluster, and starts new nodes with the catalog of its backup. */
  async function lose (nodes: number, run?: number): Promise<void> {
    await cluster.stop()
    cluster = await LocalCluster.restore(folder, nodes, { keyFile: join(home, OPERATOR_KEY_FILE), metrics: '0', run })
    client = await cluster.operator()
  }

  beforeEach(async () => {
    home = await mkdtemp(join(tmpdir(), 'catenary-restoring-'))
    folder = join(home, 'backup')
    cluster = await LocalCluster.start(3, { closed: true, trimDelayMs: 0 })
    await copyFile(join(cluster.dir, OPERATOR_KEY_FILE), join(home, OPERATOR_KEY_FILE))
    client = await cluster.operator()
  })
  afterEach(async () => {
    await cluster.stop()
    await rm(home, { recursive: true })
  })

  it('keeps every block of long, trimmed, locked and empty streams, with a proof that needs no recovery', async () => {
    const streams = await Promise.all(
      ['empty', 'locked', 'long', 'trimmed'].map(async name =>
        await client.createStream(name, { content: 'bytes', ...SETTINGS })
      )
    )
    const [, locked, , trimmed] = streams as [Stream, Stream, Stream, Stream]
    await Promise.all(streams.slice(1).map(async stream => await write(stream, 35)))
    await locked.lock()
    await trimmed.trim({ before: (await trimmed.info()).segments[2]!.baseHeight })
    await eventually('it is trimmed', async () => (await blocksOf(trimmed)).length < 35)
    const kept = await Promise.all(streams.map(blocksOf))
    await backup(client, folder)
    await lose(5)

    const report = await restore(client, folder)
    expect(report).to.deep.include({ skipped: [], damage: [], backup: { run: 2 } })
    expect(report.streams.map(({ stream, recovery, missing }) => [stream, recovery != null, missing]))
      .to.deep.equal(streams.map(({ id }) => [id, id !== locked.id, []]))
    for (const [index, { id }] of streams.entries()) {
      const restored = await client.openStream(id)
      expect(await blocksOf(restored)).to.deep.equal(kept[index])
      for (
        const { token } of kept[index]!.filter((_, number, { length }) => number % 8 === 0 || number === length - 1)
      ) {
        await verifyProof(await restored.prove(token), verifySignature, { stream: id })
      }
    }
    expect((await verifyBackup(folder)).errors).to.deep.equal([])
  })

  it("says which streams aren't restored yet, prints one line for each, and keeps their sizes", async () => {
    const flights = await client.createStream('flights', { content: 'bytes', ...SETTINGS, partitions: 3 })
    await flights.group('billing').create()
    await write(flights, 6)
    const prices = await client.createStream('prices', { compact: true })
    for (const price of ['1', '2']) {
      await prices.table().put('apple', price)
      await prices.compact()
    }
    const trimmed = await client.createStream('trimmed', { content: 'bytes', ...SETTINGS })
    await write(trimmed, 25)
    await trimmed.trim({ before: (await trimmed.info()).segments[1]!.baseHeight })
    await trimmed.lock()
    const kept = await collect(trimmed.frames())
    const { entries, bytes } = await trimmed.size()
    expect(entries).to.equal(kept.at(-1)!.to - kept[0]!.from)
    const frames = kept.flatMap(({ frames }) => frames)
    expect(bytes).to.equal(
      frames.filter(frame => frame.kind !== BlockKind.seal || frame === frames.at(-1))
        .reduce((sum, { length }) => sum + length, 0)
    )
    const listed = async (): Promise<Listed[]> =>
      JSON.parse((await runCommand(cluster, ['stream', 'list', '--json'])).stdout)
    const before = await listed()
    expect(before[1]!.bytes).to.be.within(1, 4096)
    expect(await backup(client, folder)).to.include({ streams: 3, groups: 1 })
    await lose(3)

    const privateKey = await loadKey(join(home, OPERATOR_KEY_FILE))
    const connect = async (): Promise<Client> => await cluster.connect(undefined, { privateKey, deadlineMs: 3_000 })
    await eventually(
      'all nodes are connected',
      async () => (await client.cluster.nodes()).every(node => node.connected)
    )
    expect((await listed()).map(({ state }) => state)).to.deep.equal(Array(3).fill('not restored'))
    expect(await (await fetch(`${cluster.node(0).metrics}/readyz`)).text()).to.contain('waiting for `catenary restore`')
    const { stdout: status } = await runCommand(cluster, ['status'])
    expect(status).to.match(/^Needs attention: 8 streams have not been restored/)
    expect(status).to.contain([
      'These streams are not restored yet: flights/0, flights/1, flights/1/groups/billing, flights/2,',
      '  flights/2/groups/billing, flights/groups/billing, prices, trimmed.',
      'An operator restores them with: catenary restore DIRECTORY'
    ].join('\n'))
    expect(status, 'the streams with too few copies').not.to.match(/^- (flights|prices|trimmed)/m)
    for (const name of ['flights', 'trimmed']) {
      expect((await runCommand(cluster, ['read', name], { connect })).stderr)
        .to.match(new RegExp(`^catenary: NotRestored: Stream ${name} is not restored yet: .*: catenary restore `, 'm'))
    }
    const { stderr, code } = await runCommand(cluster, ['restore', folder, '--yes'])
    expect(code, stderr).to.equal(0)
    expect(stderr.match(/^  .*|^restored \d+ \w+/gm)).to.deep.equal([
      '  flights: restore 3 partitions',
      `  prices: restore the records below height ${before[1]!.end}`,
      `  trimmed: restore the records below height ${before[2]!.end}`,
      'restored 3 streams'
    ])
    const after = await listed()
    expect(after[2]).to.include({ name: 'trimmed', state: 'locked', entries, bytes })
    // each partition has got a recovery's seal, and perhaps a block of producers
    expect(after[0]!.entries! - before[0]!.entries!).to.be.within(3, 6)
  })

  it('has no staged records, and continues with empty coordinators of transactions', async () => {
    const commit = async (text: string): Promise<void> => {
      const orders = await client.openStream('orders')
      // the same group, so the same coordinator
      const stop = new AbortController()
      await orders.group('billing', { from: 'start' }).consume(async delivery => {
        await client.transaction(tx => {
          tx.append(orders, text)
          tx.ack(delivery)
        })
        stop.abort()
      }, { signal: stop.signal })
    }
    await (await client.createStream('orders', { content: 'bytes', ...SETTINGS })).append('first')
    await commit('before')
    await backup(client, folder)
    const staging = (await client.listStreams()).filter(({ name }) => name.includes('/transactions-'))
    expect((await readdir(folder, { recursive: true })).filter(path => path.includes(staging[0]!.stream))).to.deep
      .equal([])
    await lose(3)

    const { stderr, code } = await runCommand(cluster, ['restore', folder, '--yes'])
    expect(code, stderr).to.equal(0)
    expect(stderr).to.contain('Unfinished transactions are lost.')
    await commit('after')
    const blocks = await collect((await client.openStream('orders')).stream({ fresh: true }))
    expect(blocks.slice(0, 3).map(block => block.text())).to.deep.equal(['first', 'before', 'after'])
  })

  it('makes one recovery of each stream if it is interrupted, runs twice concurrently, and is repeated', async () => {
    const names = ['first', 'second', 'third']
    const kept = await Promise.all(names.map(async name => {
      const stream = await client.createStream(name, { content: 'bytes', ...SETTINGS })
      await write(stream, 25)
      return await blocksOf(stream)
    }))
    await backup(client, folder)
    await lose(3)

    const stop = new AbortController()
    const onProgress = ({ bytes }: { readonly bytes: number }): void => {
      if (bytes > 0) {
        stop.abort(new Error('killed'))
      }
    }
    const interrupted = restore(client, folder, { streams: ['first'], signal: stop.signal, onProgress })
    expect((await failureOf(interrupted)).message).to.equal('killed')
    const reports = await Promise.all([restore(await cluster.operator(), folder), restore(client, folder)])
    reports.push(await restore(client, folder))

    const streams = await Promise.all(names.map(async name => await client.openStream(name)))
    const recoveries = await Promise.all(streams.map(async stream => (await stream.recoveries()).map(({ id }) => id)))
    expect(recoveries.map(({ length }) => length)).to.deep.equal([1, 1, 1])
    expect(reports.flatMap(({ skipped }) => skipped)).to.deep.equal([])
    expect(reports.at(-1)!.streams).to.deep.equal([])
    expect(await Promise.all(streams.map(blocksOf))).to.deep.equal(kept)
  })

  it('is rehearsed with a new key, which leaves the backup as it is', async () => {
    const orders = await client.createStream('orders', { content: 'bytes', ...SETTINGS })
    await write(orders, 12)
    const kept = await blocksOf(orders)
    await backup(client, folder)
    const drill = await LocalCluster.restore(folder, 1)
    try {
      const operator = await drill.operator()
      expect(await restore(operator, folder)).to.deep.include({ skipped: [] }).and.have.nested.property(
        'backup.omitted'
      )
      const restored = await operator.openStream('orders')
      expect(await blocksOf(restored)).to.deep.equal(kept)
      await restored.append('a test')
    } finally {
      await drill.stop()
    }

    expect((await backup(client, folder)).run).to.equal(2)
  })

  it('brings back a stream that was removed before the last run, once its removal is undone', async () => {
    const removed = await client.createStream('removed', { content: 'bytes', ...SETTINGS })
    await write(removed, 1)
    const kept = await blocksOf(removed)
    await backup(client, folder)
    await removed.remove()
    await backup(client, folder)
    await lose(1)

    const { stderr } = await runCommand(cluster, ['stream', 'undelete', 'removed'], {
      connect: async () =>
        await cluster.connect(undefined, { keyFile: join(home, OPERATOR_KEY_FILE), deadlineMs: 3_000 })
    })
    expect(stderr).to.include('continue with: catenary restore DIRECTORY --stream removed')
    await restore(client, folder, { streams: ['removed'] })
    expect(await blocksOf(await client.openStream('removed'))).to.deep.equal(kept)
  })

  it("doesn't pretend to bring back a stream that was removed before the first run", async () => {
    const removed = await client.createStream('removed', { content: 'bytes', ...SETTINGS })
    await write(removed, 1)
    await removed.remove()
    await backup(client, folder)
    await lose(1)
    await runCommand(cluster, ['stream', 'undelete', 'removed'], {
      connect: async () =>
        await cluster.connect(undefined, { keyFile: join(home, OPERATOR_KEY_FILE), deadlineMs: 3_000 })
    })

    const { skipped } = await restore(client, folder, { streams: ['removed'] })
    expect(skipped.map(({ reason }) => reason).join()).to.contain('no run has its records')
    await restore(client, folder, { streams: ['removed'], acceptLoss: true })
    expect(await blocksOf(await client.openStream('removed'))).to.deep.equal([])
  })

  it('takes older cuts but the newest erasures, and uses no height again after a second disaster', async () => {
    const orders = await client.createStream('orders', { content: 'bytes', ...SETTINGS })
    await write(orders, 3)
    const [first, ...kept] = await blocksOf(orders)
    await backup(client, folder)
    await write(orders, 25)
    await orders.erase([first!.token], { delayMs: 0 })
    await write(await client.createStream('younger', { content: 'bytes', ...SETTINGS }), 1)
    await backup(client, folder)

    const heights = []
    for (const nodes of [3, 1]) {
      await lose(nodes, 1)
      let plan: RestorePlan | undefined
      const report = await restore(client, folder, { onPlan: shown => void (plan = shown) })
      expect(report).to.deep.include({ skipped: [] }).and.have.nested.property('backup.omitted')
      await backup(client, folder)
      expect(plan!.streams.map(({ name, run }) => [name, run])).to.deep.equal([['orders', 1], ['younger', undefined]])
      const restored = await client.openStream('orders')
      expect([await blocksOf(restored), await blocksOf(await client.openStream('younger'))]).to.deep.equal([kept, []])
      heights.push((await restored.append('new')).height)
    }

    expect(heights[1]).to.be.greaterThan(heights[0]!)
    expect((await verifyBackup(folder, { run: 2 })).errors).to.deep.equal([])
  })
})
