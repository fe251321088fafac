/**
 * A closed cluster whose old segments exist only in its archive serves limited readers, loses a node, and is finally
 * restored. The tests build on each other.
 */
import { copyFile, cp, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { backup } from '../../src/features/backup/index.js'
import { RecordNotFoundError, CatenaryError, ErasedError, NotAllowedError, QuotaError } from '../../src/base/errors.js'
import { hashToId, parseToken } from '../../src/chain/index.js'
import { overLibp2p } from '../../src/api/client-over-libp2p.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { makePassword } from '../../src/features/logins/signed-password.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { loadKey, OPERATOR_KEY_FILE, signerOf } from '../../src/transport/keys.js'
import { expectFailure } from '../features/archive/expect-failure.js'
import { segmentFilesOf } from '../features/backup/damage.js'
import { collect } from '../client/support.js'
import { dataFiles, filesWith } from '../cluster/data-files.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { Quota } from '../../src/chain/index.js'
import type { AppendResult, Client, Stream, StreamRecord } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
/** Each segment has 8 blocks, so that 2 are archived, one more is sealed, and the open one has 4. */
const BLOCKS = 28
const SEALED_BLOCKS = 24
/** A single block uses it up for more than an hour. */
const TINY: Quota = { bytesPerSecond: 1 }

describe('a closed cluster with archived segments', () => {
  let home: string
  let archive: string
  let keyFile: string
  let ports: number[]
  let cluster: LocalCluster
  let operator: Client
  /** `single` is only on the node that will be lost, and `orders` on one more */
  let single: Stream
  let orders: Stream
  let lost: number
  let remaining: number[]
  const appended = new Map<Stream, AppendResult[]>()

  const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at)
  const indexOf = (block: Pick<StreamRecord, 'text'>): number => Number(/^<\w+ (\d+)>/.exec(block.text())![1])
  const indexesOf = async (name: string): Promise<number[]> =>
    (await collect((await operator.openStream(name)).stream({ fresh: true }))).map(indexOf)
  const append = async (stream: Stream, indexes: readonly number[]): Promise<AppendResult[]> => {
    const results: AppendResult[] = []
    for (const index of indexes) {
      results.push(await stream.append({ value: `<${stream.name} ${index}>`.padEnd(6_000, 'x') }))
    }
    return results
  }
  const nodesOf = async (stream: Stream): Promise<number[]> =>
    (await stream.info()).segments.at(-1)!.shards.map(({ peerId }) => cluster.indexOf(peerId))
  /** Waits until the segments before a number are only in the archive, and that one is uploaded. */
  const untilArchived = async ({ id }: Stream, below: number, nodes: readonly number[]): Promise<void> => {
    await eventually('only the archive has the old segments', async () => {
      const copies = await Promise.all(
        nodes.map(async node => await dataFiles(cluster.data(node), id, below).then(({ size }) => size, () => 1))
      )
      const objects = await segmentFilesOf(archive, id).catch(() => [])
      return copies.every(count => count === 0) && objects.some(path => Number.parseInt(basename(path), 10) === below)
    })
  }
  const cli = async (...args: string[]): ReturnType<typeof runCommand> =>
    await runCommand(cluster, args, {
      connect: async () => await cluster.connect(remaining, { privateKey: await loadKey(keyFile) })
    })
  const succeeds = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await cli(...args)
    expect(code, stderr).to.equal(0)
    return stdout + stderr
  }

  before(async () => {
    home = await mkdtemp(join(tmpdir(), 'catenary-archive-'))
    ;[archive, keyFile] = [join(home, 'archive'), join(home, OPERATOR_KEY_FILE)]
    ports = await freePorts(3)
    cluster = await LocalCluster.start(3, { closed: true, archive, kafkaPorts: ports })
    await copyFile(join(cluster.dir, OPERATOR_KEY_FILE), keyFile)
    operator = await cluster.operator()
    await backup(operator, join(home, 'empty'))
    const settings = { content: 'records', segmentBytes: SEGMENT_BYTES, erasable: true } as const
    single = await operator.createStream('single', { ...settings, replication: 1 })
    appended.set(single, await append(single, range(0, BLOCKS)))
    lost = (await nodesOf(single))[0]!
    remaining = range(0, 3).filter(node => node !== lost)
    let attempt = 0
    orders = await eventually('a stream with a shard on that node', async () => {
      const stream = await operator.createStream(`orders${attempt++}`, { ...settings, replication: 2 })
      return (await nodesOf(stream)).includes(lost) && stream
    })
    appended.set(orders, await append(orders, range(0, BLOCKS)))
    await operator.cluster.archive.enable({ keepLocalMs: 0 })
    await untilArchived(single, 2, [lost])
    await untilArchived(orders, 2, await nodesOf(orders))
  })
  after(async () => {
    await cluster.stop()
    await rm(home, { recursive: true })
  })

  describe('and a reader', () => {
    const tokenAt = (index: number): string => appended.get(single)![index]!.token
    const indexesIn = (bytes: Uint8Array): number[] =>
      [...Buffer.from(bytes).toString('latin1').matchAll(/<single (\d+)>/g)].map(([, index]) => Number(index))
    /** Returns a new key that may read a stream. */
    const keyFor = async ({ name }: Stream, quota?: Quota): Promise<Ed25519PrivateKey> => {
      const key = await generateKeyPair('Ed25519')
      await operator.access.grant(onlyGiven({ subject: signerOf(key).peerId, rights: ['read'], streams: name, quota }))
      return key
    }
    /** Asks the node of `single` for a block. A client would repeat the request until its deadline. */
    const read = async (privateKey: Ed25519PrivateKey, token: string): Promise<number[]> => {
      const { segment: id, block: hash } = parseToken(token)
      const segment = hashToId(id)
      const request = {
        stream: single.id,
        segment,
        from: { type: 'block', hash },
        limit: 1,
        waitMs: 0,
        fresh: false
      } as const
      const host = await createClientHost({ privateKey })
      await host.start()
      try {
        const connector = overLibp2p(host.libp2p, privateKey)
        return await eventually('the node has loaded it', async () => {
          const indexes: number[] = []
          try {
            for await (
              const event of connector.read(cluster.file.nodes[lost]!, request, new AbortController().signal)
            ) {
              indexes.push(...event.type === 'frames' ? indexesIn(event.bytes) : [])
            }
          } catch (err) {
            if (!(err instanceof CatenaryError) || !err.retryable || err instanceof QuotaError) {
              throw err
            }
            return undefined
          }
          return indexes
        })
      } finally {
        await host.stop()
      }
    }
    /** Fetches one record of `single` as a Kafka consumer. */
    const fetch = async (key: Ed25519PrivateKey, index: number, maxWaitMs: number) => {
      const signer = signerOf(key)
      const password = await makePassword(signer, cluster.file.cluster, Date.now() + 3_600_000)
      const kafka = await RawClient.connect(ports[lost]!)
      try {
        await kafka.ask('SaslHandshake', 1, { mechanism: 'PLAIN' })
        await kafka.ask('SaslAuthenticate', 1, { authBytes: Buffer.from(`\0${signer.peerId}\0${password}`) })
        const partitions = [{ partition: 0, fetchOffset: appended.get(single)![index]!.height, partitionMaxBytes: 1 }]
        const { responses } = await kafka.ask('Fetch', 4, {
          maxWaitMs,
          minBytes: 1,
          maxBytes: 1,
          topics: [{ topic: 'single', partitions }]
        })
        const { errorCode, records } = responses![0]!.partitions![0]!

        return { errorCode, indexes: indexesIn((records ?? []) as unknown as Uint8Array) }
      } finally {
        kafka.close()
      }
    }

    it('without the permission gets nothing of them', async () => {
      const key = await keyFor(orders)
      const client = await cluster.connect(undefined, { privateKey: key })

      expect(indexOf(await client.fetch(appended.get(orders)![3]!.token))).to.equal(3)
      await expectFailure(read(key, tokenAt(3)), NotAllowedError)
      expect(await fetch(key, 3, 0)).to.deep.equal({ errorCode: KAFKA.topicAuthorizationFailed, indexes: [] })
    })

    it('uses up its quota with them', async () => {
      const key = await keyFor(single, TINY)

      expect(await read(key, tokenAt(0))).to.deep.equal([0])
      await expectFailure(read(key, tokenAt(1)), QuotaError)
    })

    it('uses up its quota with a token that is missing, for which the node verifies a whole object', async () => {
      const key = await keyFor(single, TINY)

      await expectFailure(read(key, `${tokenAt(9).split('.')[0]!}.${single.id}`), RecordNotFoundError)
      await expectFailure(read(key, tokenAt(9)), QuotaError)
    })

    it('uses up its quota as a Kafka consumer, unlike another one', async () => {
      const [limited, other] = [await keyFor(single, TINY), await keyFor(single)]

      expect(await fetch(limited, 3, 600_000)).to.deep.equal({ errorCode: KAFKA.none, indexes: [3] })
      expect(await fetch(limited, 4, 0)).to.deep.equal({ errorCode: KAFKA.none, indexes: [] })
      expect(await fetch(other, 4, 600_000)).to.deep.equal({ errorCode: KAFKA.none, indexes: [4] })
    })
  })

  describe('that loses a node', () => {
    before(async () => {
      await cluster.stopNode(lost)
      operator = await cluster.connect(remaining, { privateKey: await loadKey(keyFile) })
      await operator.cluster.remove(cluster.file.nodes[lost]!.peerId, { force: true, acceptLoss: true })
    })

    it('recovers a stream with its archived segments, and archives the later ones', async () => {
      const output = await succeeds('stream', 'recover', orders.name, '--accept-loss')
      const stream = await operator.openStream(orders.name)
      await append(stream, range(BLOCKS, BLOCKS + 10))
      await untilArchived(stream, 4, remaining)

      expect(output).to.contain('recovered').and.not.contain('no node has')
      expect(await indexesOf(orders.name)).to.deep.equal(range(0, BLOCKS + 10))
      expect((await stream.verify()).recoveries).to.have.length(1)
      const offline = await (await openArchive(archive)).openStream(orders.id)
      expect((await collect(offline.stream())).map(indexOf)).to.deep.equal(range(0, BLOCKS + 8))
    })

    it("doesn't cut off the archived segments of a stream that no node has any longer", async () => {
      const { code, stderr, stdout } = await cli('stream', 'recover', 'single', '--accept-loss')
      expect(code, stdout + stderr).to.equal(1)
      expect(stderr).to.contain('would cut them off').and.contain('--archive')

      await succeeds('restore', join(home, 'empty'), '--archive', archive, '--yes')
      expect(await indexesOf('single')).to.deep.equal(range(0, SEALED_BLOCKS))
    })
  })

  describe('that is lost after an erasure', () => {
    const ERASED = 5
    const kept = range(0, BLOCKS + 10).toSpliced(ERASED, 1)
    let salvaging: string

    /** Replaces the cluster with a new node, which has the catalog of a backup. */
    const restoreNode = async (folder: string, archive: string): Promise<void> => {
      await cluster.stop()
      cluster = await LocalCluster.restore(folder, 1, { keyFile, archive })
      operator = await cluster.operator()
      remaining = [0]
    }

    before(async () => {
      await backup(operator, join(home, 'earlier'))
      await (await operator.openStream(orders.name)).erase([appended.get(orders)![ERASED]!.token], { delayMs: 0 })
      await eventually('only the object without the data is left', async () => {
        const names = (await readdir(join(archive, 'streams', orders.id))).filter(name =>
          name.startsWith('0000000000-')
        )
        return names.length === 1 && /^\d+-\w+-1-\w+\.segment$/.test(names[0]!)
      })
      await Promise.all(remaining.map(async node => await cluster.stopNode(node)))
      await cp(archive, join(home, 'archive-copy'), { recursive: true })
      const data = remaining.flatMap(node => ['--from-data', cluster.data(node)])
      salvaging = await succeeds('backup', join(home, 'salvaged'), ...data)
    })

    it('is restored from the files of its stopped nodes, whose holes the archive fills', async () => {
      const folder = join(home, 'salvaged')
      expect(salvaging).to.contain(`${orders.name} has segments in the archive`)
      await restoreNode(folder, archive)
      await succeeds('restore', folder, '--archive', archive, '--yes')

      expect(await indexesOf(orders.name)).to.deep.equal(kept)
      expect(await indexesOf('single')).to.deep.equal(range(0, SEALED_BLOCKS))
    })

    it('is restored from an earlier backup only with --accept-erased, which erases the data there too', async () => {
      const [folder, copy] = [join(home, 'earlier'), join(home, 'archive-copy')]
      const { token, height } = appended.get(orders)![ERASED]!
      const secret = `<${orders.name} ${ERASED}>`
      await restoreNode(folder, copy)
      const args = ['restore', folder, '--archive', copy, '--yes']

      const { code, stderr } = await cli(...args)
      expect(code, stderr).to.equal(1)
      expect(stderr).to.contain(`${orders.name} at the heights ${height}.`)
      expect(await filesWith(folder, secret)).to.have.length(1)
      expect(await succeeds(...args, '--accept-erased')).to.contain('erase 1 record again')
      expect(await indexesOf(orders.name)).to.deep.equal(kept)
      await expectFailure(operator.fetch(token), ErasedError)
      for (const directory of [copy, folder, cluster.dir]) {
        expect(await filesWith(directory, secret)).to.deep.equal([])
      }
    })
  })
})
