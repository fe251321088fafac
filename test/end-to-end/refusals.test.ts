import { expect } from 'chai'
import {
  RecordNotFoundError,
  InvalidArgumentError,
  InvalidDescriptorError,
  NotErasableError,
  StreamLockedError
} from '../../src/base/errors.js'
import { idToHash } from '../../src/chain/index.js'
import { encodeRuns } from '../../src/chain/run-codec.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { RawClient } from '../features/kafka/raw-client.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

describe('a refused command', () => {
  let cluster: VirtualCluster
  let client: Client
  let kafka: RawClient

  before(async () => {
    cluster = await VirtualCluster.start(1, { kafka: gatewayWithSockets })
    kafka = await connectKafka(cluster)
    client = await cluster.operator()
  })
  after(async () => {
    kafka.close()
    await cluster.stop()
  })

  const create = async (name: string, settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(name, { content: 'records', segmentBytes: 1 << 20, partitions: 2, ...settings })
  const run = async (line: string): ReturnType<typeof runCommand> => await runCommand(cluster, line.split(' '))
  /** Returns the error of a call, which must not change any partition's settings, segments or erasures. */
  const refusalOf = async <T>({ name }: { readonly name: string }, call: () => Promise<T>): Promise<unknown> => {
    const state = async (): Promise<unknown> =>
      await Promise.all((await (await client.openStream(name)).refresh()).map(async partition => {
        const [{ end }, { settings, segments }] = [await partition.tail(), await partition.info()]
        return {
          end,
          settings,
          segments: segments.map(({ number }) => number),
          erasures: await partition.erasures.list()
        }
      }))
    const before = await state()
    const outcome = await call().catch((err: unknown) => err)
    expect(await state()).to.deep.equal(before)

    return outcome
  }
  const alterTopic = async (
    resourceName: string,
    name: string,
    value: string,
    validateOnly = false
  ): Promise<number> => {
    const resources = [{ resourceType: 2, resourceName, configs: [{ name, value }] }]
    return (await kafka.ask('IncrementalAlterConfigs', 1, { resources, validateOnly })).responses![0]!.errorCode!
  }

  it('is one that omits a field whose zero gives up data', async () => {
    const stream = await client.createStream('omitted', { content: 'bytes' })
    await stream.append('kept')
    const streamId = idToHash(stream.id)
    const runs = encodeRuns([{ from: 0, to: 1 }])

    for (const [field, change] of Object.entries({
      'StreamRemoved.graceMs': { streamRemoved: { streamId } },
      'ErasureRequested.delayMs': { erasureRequested: { streamId, runs, reference: '', lastHash: new Uint8Array(0) } },
      'NodeRemoved.draining': { nodeRemoved: { peerId: cluster.node(0).peerId } }
    })) {
      const err = await failureOf(stream.parts.first.context.command(change))
      expect(err).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains(`${field} is missing`)
    }
    expect((await stream.poll()).map(block => block.text())).to.deep.equal(['kept'])
  })

  it('changes no partition if one of them refuses', async () => {
    const stream = await create('one-locked')
    await stream.partitions[1]!.lock()

    expect(await refusalOf(stream, async () => stream.alter({ compact: true }))).to.be.instanceOf(StreamLockedError)
    for (const validateOnly of [true, false]) {
      expect(await refusalOf(stream, async () => alterTopic(stream.name, 'retention.ms', '5000', validateOnly)))
        .to.not.equal(KAFKA.none)
    }
  })

  it('changes no setting if the growth is refused', async () => {
    const stream = await create('growing')

    for (const change of [{ compact: true, partitions: 3 }, { replication: 2, partitions: 1 }]) {
      expect(await refusalOf(stream, async () => stream.alter(change))).to.be.instanceOf(InvalidArgumentError)
    }
    await stream.alter({ keyIndex: true })
    expect(await stream.alter({ keyIndex: false, partitions: 3 })).to.include({ partitions: 3 })
  })

  it('changes no setting if the lists are refused', async () => {
    const stream = await create('listed')
    const change = { replication: 2, readers: ['*'] }

    expect(await refusalOf(stream, async () => stream.partitions[1]!.alter(change)))
      .to.be.instanceOf(InvalidArgumentError)
  })

  it('leaves the options for the archive as they are', async () => {
    await create('archived')
    const catalog = await client.openStream('catalog')
    const { end } = await catalog.tail()
    const { code } = await run('stream alter archived --no-archiving --batch-size 1KiB')

    expect(code).to.equal(1)
    expect(await catalog.tail()).to.include({ end })
  })

  it('is one that would archive a compacted stream, whose history a pipeline can archive', async () => {
    const table = await create('events', { compact: true })
    for (
      const line of ['alter events --archiving', 'alter events --archive-after 1h', 'create more --compact --archiving']
    ) {
      expect((await run(`stream ${line}`)).stderr, line).to.match(/can't be archived .* catenary pipe \w+ NEW/)
    }
    expect(await failureOf(client.cluster.archive.configureStream(table.id, { archive: true })))
      .to.be.instanceOf(InvalidArgumentError)
    expect((await client.listStreams()).map(({ name }) => name)).to.not.include('more')
    expect((await run('stream alter events --no-compact --archiving')).code).to.equal(0)
  })

  it('recommends a key index only for a stream that can get one', async () => {
    await create('plain')
    await (await create('grown')).alter({ partitions: 3 })

    expect((await run('table get plain ada')).stderr).to.contain('catenary stream alter plain --key-index')
    for (const line of ['table get grown ada', 'read grown --record-key ada', 'stream compact grown']) {
      expect((await run(line)).stderr, line).to.contain('catenary pipe grown NEW').and.not.contain('stream alter')
    }
  })

  it('trims, compacts and erases in no partition, and moves no group', async () => {
    const stream = await create('partly')
    await stream.partitions[0]!.alter({ compact: true })
    await stream.partitions[1]!.alter({ erasable: false })
    const blocks = await Promise.all(
      [0, 1].map(async partition => stream.append({ key: 'a', value: 'b' }, { partition }))
    )
    const group = stream.group('billing', { from: 'start' })
    await group.create()
    const { floor } = await group.info()

    expect(await refusalOf(stream, async () => stream.trim({ before: '0:2,1:99' }))).to.be.instanceOf(
      RecordNotFoundError
    )
    expect(await refusalOf(stream, async () => stream.compact())).to.be.instanceOf(InvalidArgumentError)
    expect(await refusalOf(stream, async () => stream.erase(blocks))).to.be.instanceOf(NotErasableError)
    expect(await failureOf(group.reset('0:2,1:99'))).to.be.instanceOf(InvalidArgumentError)
    expect((await group.info()).floor).to.equal(floor)
  })

  it("deletes no key whose records can't be erased", async () => {
    const stream = await create('kept-key', { keyIndex: true, erasable: false })
    await stream.append({ key: 'a', value: 'b' })

    expect(await refusalOf(stream, async () => run('stream erase kept-key --record-key a --yes'))).to.include({
      code: 1
    })
  })

  it('leaves nothing hidden: stream info shows partitions that differ', async () => {
    const stream = await create('differing')
    await stream.partitions[1]!.alter({ keyIndex: true, erasable: false })

    expect((await run('stream info differing')).stdout.split('\n').filter(line => line.includes('differs')))
      .to.deep.equal(['partition 1 differs: key index yes', 'partition 1 differs: erasable no'])
  })

  it('leaves nothing hidden: stream info shows a setting that only the first partition has', async () => {
    const stream = await create('larger-first')
    await stream.partitions[0]!.alter({ recordBytesMax: 2 * 1024 * 1024 })

    expect((await run('stream info larger-first')).stdout).to.contain('partition 1 differs: record size default')
  })

  it("is one that would compact records that were written while the stream wasn't erasable", async () => {
    const both = { compact: true, erasable: false }
    expect(await failureOf(create('both', both))).to.be.instanceOf(InvalidDescriptorError)
    const table = await create('table', { compact: true })
    expect(await refusalOf(table, async () => table.alter({ erasable: false }))).to.be.instanceOf(
      InvalidDescriptorError
    )

    const audit = await create('audit', { erasable: false })
    await audit.append({ key: 'a', value: 'b' }, { partition: 1 })
    const compact = async (erasable?: boolean): Promise<unknown> =>
      await refusalOf(audit, async () => audit.alter({ compact: true, erasable }))
    expect(await compact()).to.be.instanceOf(InvalidDescriptorError)
    expect(await compact(true)).to.be.instanceOf(InvalidArgumentError)
    await audit.alter({ erasable: true })
    expect(await compact()).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .matches(/^Partition 1: .* from height 0 on were written while it wasn't erasable/)
    expect(await refusalOf(audit, async () => alterTopic('audit', 'cleanup.policy', 'compact')))
      .to.equal(KAFKA.invalidConfig)

    await audit.trim({ before: 'end' })
    await audit.alter({ compact: true })
    await Promise.all(['c', 'd'].map(async value => audit.append({ key: 'a', value })))
    expect(await audit.compact()).to.include({ records: 1 })
  })
})
