/** Copies keep the compression of their source, also where a node sends it as plain frames. */
import { expect } from 'chai'
import { Codec } from '../../src/chain/index.js'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

describe('the copies of records with a compression', () => {
  let compression: 'zstd' | 'none'
  let cluster: VirtualCluster
  let client: Client

  beforeEach(async () => {
    compression = 'zstd'
    cluster = await VirtualCluster.start(1, { hasArchive: true })
    client = await cluster.operator()
  })
  afterEach(async () => {
    await cluster.stop()
  })

  /** Creates a stream with four frames of one record each. */
  async function create (valueBytes: number, settings?: StreamSettings): Promise<Stream> {
    const stream = await client.createStream('source', { content: 'records', ...settings })
    const writer = stream.writer({ compression })
    for (const key of ['a', 'a', 'b', 'c']) {
      await writer.append({ key, value: key.repeat(valueBytes) })
    }
    await writer.close()

    return stream
  }

  async function expectKept (name: string, count: number): Promise<void> {
    const blocks = await eventually(`${name} has its records`, async () => {
      const found = await (await client.openStream(name)).poll({ fresh: true })
      return found.length === count && found
    })
    const expected = compression === 'zstd' ? Codec.zstd : undefined
    expect(blocks.map(({ codec }) => codec), name).to.deep.equal(Array(count).fill(expected))
  }

  /** Copies the stream in each way. The pipeline and the dead letter begin after its first record. */
  async function expectKeptInCopies (source: Stream, count = 4): Promise<void> {
    const stop = new AbortController()
    const target = await client.createStream('piped', { content: 'records' })
    const piping = source.pipe(target, { name: 'copy', from: 1, signal: stop.signal })
    await expectKept('piped', Math.max(3, count - 1)).finally(() => stop.abort())
    await piping

    await client.createStream('dead', { content: 'records' })
    const group = source.group('picky', { from: 1, deadLetters: 'dead' })
    await (await group.next())!.term('unwanted')
    await expectKept('dead', 1)
    await group.close()
  }

  async function restart (): Promise<void> {
    await cluster.sleep(1_000)
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await cluster.sleep(5_000)
  }

  it('keep it if the frames are too small for packs of their own', async () => {
    await expectKeptInCopies(await create(1))
  })

  it('keep it from the middle of a merged pack', async () => {
    const source = await create(1_000)
    await source.alter({ retention: { segments: 100 } })
    await restart()
    await expectKeptInCopies(source)
  })

  it('keep it in an open segment, after a restart', async () => {
    const source = await create(1_000)
    const writer = source.writer({ compression })
    await writer.append({ value: 'x'.repeat(50_000) }) // A large frame makes the node pack those before it.
    await writer.close()
    await restart()
    await expectKeptInCopies(source, 5)
  })

  it('keep it from the archive', async () => {
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    const source = await create(1_000)
    await source.alter({ retention: { segments: 100 } })
    await source.alter({ retention: { segments: 200 } }) // A segment is archived once the next one is sealed.
    await client.cluster.archive.flush()
    await eventually(
      'only the archive has it',
      async () => (await cluster.dataFiles(0, source.id, 1)).size === 0,
      900_000
    )
    await expectKeptInCopies(source)
  })

  it('keep it after two compactions', async () => {
    const source = await create(1_000, { compact: true })
    await source.compact()
    const writer = source.writer({ compression })
    await writer.append({ key: 'c', value: 'c'.repeat(1_000) })
    await writer.close()
    await source.compact()
    await expectKeptInCopies(source, 3)
  })

  it('stay uncompressed if it is none', async () => {
    compression = 'none'
    const source = await create(1_000, { compact: true })
    await source.compact()
    await expectKeptInCopies(source, 3)
  })
})
