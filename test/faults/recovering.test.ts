/** Streams whose last segment has permanently lost most of its shards continue their chains, with what is left. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { backup, verifyBackup } from '../../src/features/backup/index.js'
import { systemClock } from '../../src/base/clock.js'
import {
  InvalidArgumentError,
  NotAllowedError,
  RecoveryNotAcceptedError,
  StreamNotFoundError,
  StreamUnavailableError
} from '../../src/base/errors.js'
import { decodeCertificate, readCommand, verifyProof } from '../../src/chain/index.js'
import { describeRecovery } from '../../src/cli/options/recoveries.js'
import { recoveredSource } from '../../src/client/admin/recover.js'
import { Client, overLibp2p } from '../../src/api/client-over-libp2p.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { keyOf } from '../chain/signed-stream.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { textsInRun } from '../cluster/run-contents.js'
import { giveUpSignal } from '../patience.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { RecoveryPlan } from '../../src/client/admin/recover.js'
import type { NodeConnector, RecoveredStream, Stream } from '../../src/api/surface.js'

const CATENARY = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))
const SEGMENT_BYTES = 64 * 1024
/** the catalog's majority is on the first three nodes */
const REMAINING = [0, 1, 2]
const LOST = [3, 4]
const STEPS = ['inspectStream', 'readShard', 'seals', 'proposeShards', 'command', 'offerSegments'] as const

interface Written {
  readonly stream: Stream
  readonly blocks: ReadonlyArray<{ readonly text: string, readonly token: string, readonly height: number }>
}

describe('a stream that has permanently lost its majority', () => {
  let cluster: LocalCluster
  let privateKey: Ed25519PrivateKey
  let operator: Client
  let host: Awaited<ReturnType<typeof createClientHost>>
  const written = new Map<string, Written>()
  let parcels: Stream
  let purgedPartitions: number[]
  const refusals = new Map<string, Error>()

  /** Creates a stream with a shard on each lost node, and writes blocks of a tenth of a segment. */
  async function write (title: string, replication: number, count: number): Promise<void> {
    const stream = await eventually('a stream on the nodes that will be lost', async () => {
      const stream = await operator.createStream(`orders-${Math.random()}`, {
        content: 'bytes',
        replication,
        segmentBytes: SEGMENT_BYTES
      })
      const nodes = (await stream.info()).segments[0]!.shards.map(({ peerId }) => cluster.indexOf(peerId))
      return LOST.every(index => nodes.includes(index)) && stream
    })
    const writer = stream.writer({ name: 'till', ack: 'all' })
    const blocks = []
    for (let number = 0; number < count; number++) {
      const text = `block ${number} `.padEnd(6_000, '.')
      const { token, height } = await writer.append(text)
      blocks.push({ text, token, height })
    }
    await writer.close()
    written.set(title, { stream, blocks })
  }

  /** Returns an operator's client whose calls pass through a function. */
  function intercepted (around: (step: string, call: () => Promise<unknown>) => Promise<unknown>): Client {
    const connector = overLibp2p(host.libp2p, privateKey)
    const steps = STEPS.map(
      step => [
        step,
        async (...asked: unknown[]) =>
          await around(step, async () => await (connector[step] as (...asked: unknown[]) => Promise<unknown>)(...asked))
      ]
    )

    return new Client(
      { ...connector, ...Object.fromEntries(steps) as Partial<NodeConnector> },
      { peers: REMAINING.flatMap(index => cluster.file.nodes[index]!.addresses) }
    )
  }

  /** Returns the number of recoveries of a stream that were written to the catalog, void or not. */
  async function recorded ({ id }: Stream): Promise<number> {
    const catalog = await operator.openStream(cluster.file.cluster)
    const commands = await Promise.all(
      (await collect(catalog.stream({ fresh: true }))).map(async ({ data }) =>
        await readCommand(data, catalog.id, verifySignature)
      )
    )

    return commands.flatMap(({ change }) => change.streamsRecovered?.streams ?? [])
      .filter(({ certificate }) => decodeCertificate(certificate).stream === id).length
  }

  async function textsOf (stream: Stream, from?: number): Promise<string[]> {
    return (await collect(stream.stream({ from, fresh: true }))).map(({ data }) => Buffer.from(data).toString())
  }

  before(async () => {
    cluster = await LocalCluster.start(5)
    privateKey = await loadKey(join(cluster.dir, OPERATOR_KEY_FILE))
    operator = await cluster.operator()
    host = await createClientHost({ privateKey })
    await host.start()
    await write('long', 3, 25)
    for (const title of ['refused', 'killed', 'concurrent', 'erased', 'typed', 'forged', 'backed up']) {
      await write(title, 3, 3)
    }
    await write('gone', 2, 3)
    parcels = await operator.createStream('parcels', {
      content: 'bytes',
      replication: 1,
      segmentBytes: SEGMENT_BYTES,
      partitions: 10
    })
    await Promise.all(parcels.partitions.map(async partition => partition.append('before')))
    const nodes = (await parcels.info()).partitions.map(({ segments }) =>
      cluster.indexOf(segments[0]!.shards[0]!.peerId)
    )
    purgedPartitions = [...nodes.keys()].filter(partition => LOST.includes(nodes[partition]!))

    const { name } = written.get('refused')!.stream
    refusals.set('healthy', await failureOf(operator.recoverStream(name, { acceptLoss: true })))
    await Promise.all(LOST.map(async index => {
      await cluster.stopNode(index)
    }))
    refusals.set('silent', await failureOf(operator.recoverStream(name, { acceptLoss: true })))
    await operator.close()
    operator = await cluster.connect(REMAINING, { privateKey })
    for (const index of LOST) {
      await operator.cluster.remove(cluster.file.nodes[index]!.peerId, { force: true, acceptLoss: true })
    }
  })
  after(async () => {
    await host.stop()
    await cluster.stop()
  })

  it('is not recovered while it has a majority, or a member may come back', () => {
    expect(refusals.get('healthy')).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes('still has a majority')
    expect(refusals.get('silent')).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.matches(/node remove \w+ --force/)
  })

  it('is not recovered with bad input, and nothing is recorded', async () => {
    const { stream } = written.get('refused')!
    const { name } = stream
    const late = await cluster.connect(REMAINING, {
      privateKey,
      clock: Object.assign(Object.create(systemClock) as typeof systemClock, {
        nowMicros: () => systemClock.nowMicros() + 11 * 60_000_000
      })
    })
    const stranger = await cluster.connect(REMAINING)
    const accepted = { acceptLoss: true }

    for (
      const [attempt, words] of [
        [
          async () => await operator.recoverStream(name),
          'from height 3 on. To continue without those, pass acceptLoss'
        ],
        [
          async () => await operator.recoverStream(name, { ...accepted, recoveryKey: keyOf(1) }),
          `recovery keys: ${operator.peerId}`
        ],
        [async () => await operator.recoverStream(name, { ...accepted, skip: 2 ** 52 }), `the limit is ${2 ** 52}`],
        [async () => await late.recoverStream(name, accepted), '11 minutes ahead'],
        [async () => await operator.recoverStream(cluster.file.cluster, accepted), "The catalog can't be recovered"]
      ] as const
    ) {
      expect(await failureOf(attempt())).to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes(
        words
      )
    }
    expect(await failureOf(stranger.recoverStream(name, accepted))).to.be.instanceOf(NotAllowedError)
    expect(await failureOf(operator.recoverStream('unknown', accepted))).to.be.instanceOf(StreamNotFoundError)
    expect(await recorded(stream)).to.equal(0)
  })

  it('keeps its id, tokens, heights and producers, and continues after a gap', async () => {
    const { stream: { id, name }, blocks } = written.get('long')!
    const { stream, recovery, isNew, missing } = await operator.recoverStream(name, { acceptLoss: true })

    expect({ id: stream.id, isNew, missing }).to.deep.equal({ id, isNew: true, missing: [] })
    expect(recovery).to.include({ stream: id, key: operator.peerId, cut: blocks.at(-1)!.height + 1 })
    // the same producer repeats its blocks, and only the last one is new
    const writer = stream.writer({ name: 'till' })
    const results = await Promise.all(
      [...blocks.map(({ text }) => text), 'one more'].map(async text => await writer.append(text))
    )
    expect(results.at(-1)!.height).to.be.at.least(recovery.resumeAt)

    const reader = await (await cluster.connect(REMAINING)).openStream(name)
    const read = await collect(reader.stream({ fresh: true }))
    expect(read.map(({ data, token, height }) => ({ text: Buffer.from(data).toString(), token, height }))).to.deep
      .equal([
        ...blocks,
        { text: 'one more', token: results.at(-1)!.token, height: results.at(-1)!.height }
      ])
    const prove = async (height: number, recoveries: string[]): Promise<unknown> =>
      await verifyProof(await reader.prove({ height }), verifySignature, { stream: id, recoveries })
    await prove(0, [])
    await prove(results.at(-1)!.height, [recovery.id])
    expect(await failureOf(prove(results.at(-1)!.height, []))).to.be.instanceOf(RecoveryNotAcceptedError)
  })

  for (const [title, what] of [['killed', 'one shard is left'], ['gone', 'no shard is left']] as const) {
    it(`gets exactly one recovery if the command is killed after each of its calls, and ${what}`, async () => {
      const { stream: { name }, blocks } = written.get(title)!
      const killedAfter = new Set<string>()
      let result: RecoveredStream<Stream> | undefined
      for (let budget = 1; result == null; budget++) {
        const kill = new AbortController()
        let calls = 0
        const client = intercepted(async (step, call) => {
          kill.signal.throwIfAborted()
          const isLast = ++calls === budget
          try {
            return await call()
          } finally {
            if (isLast) {
              killedAfter.add(step)
              kill.abort()
            }
          }
        })
        result = await client.recoverStream(name, { acceptLoss: true, signal: kill.signal }).catch((err: unknown) => {
          expect(err).to.equal(kill.signal.reason)
          return undefined
        })
        await client.close({ timeoutMs: 0 })
      }

      const stream = await operator.openStream(name)
      expect([...killedAfter]).to.include.members(['inspectStream', 'readShard', 'proposeShards', 'command'])
      expect(result.isNew).to.equal(false)
      expect(await recorded(stream)).to.equal(1)
      expect((await stream.append('one more')).height).to.be.at.least(result.recovery.resumeAt)
      expect(await textsOf(stream)).to.deep.equal([
        ...title === 'gone' ? [] : blocks.map(({ text }) => text),
        'one more'
      ])
    })
  }

  it('gets exactly one recovery if two commands have each signed one', async () => {
    const { stream: { name }, blocks } = written.get('concurrent')!
    const bothSigned = Promise.withResolvers<void>()
    let signed = 0
    const results = await Promise.all([0, 1].map(async () => {
      const client = intercepted(async (step, call) => {
        if (step === 'command') {
          if (++signed === 2) {
            bothSigned.resolve()
          }
          await bothSigned.promise
        }
        return await call()
      })
      try {
        return await client.recoverStream(name, { acceptLoss: true })
      } finally {
        await client.close()
      }
    }))

    expect(results.map(({ isNew }) => isNew)).to.have.members([true, false])
    expect(results[0]!.recovery.id).to.equal(results[1]!.recovery.id)
    const stream = await operator.openStream(name)
    expect((await stream.append('one more')).height).to.be.at.least(results[0]!.recovery.resumeAt)
    expect(await textsOf(stream)).to.deep.equal([...blocks.map(({ text }) => text), 'one more'])
  })

  it('is recovered on the command line, which can be repeated', async () => {
    const { stream: { name } } = written.get('typed')!
    const key = join(cluster.dir, OPERATOR_KEY_FILE)
    const env = { CATENARY_PEERS: cluster.file.nodes[0]!.addresses.join(), CATENARY_KEY: key }
    const run = async (...flags: string[]): Promise<{ readonly stdout: string, readonly stderr: string }> =>
      await promisify(execFile)(process.execPath, [CATENARY, 'stream', 'recover', name, ...flags], { env })

    expect(await failureOf(run())).to.include({ code: 1 }).and.have.property('stderr').that.includes('--accept-loss')
    const { stderr: lines } = await run('--accept-loss', '--recovery-key', key, '--skip', '1000000000000')
    const [recovery] = await (await operator.openStream(name)).recoveries()
    expect(lines.split('\n')).to.deep.equal([
      `recovered ${name}`,
      `recovery ${describeRecovery(recovery!)}`,
      'any records that were written from height 3 on are lost',
      'a recovery can tear transactions: other streams keep their part of those that wrote these records',
      ''
    ])
    expect(recovery!.resumeAt).to.be.above(1e12)
    expect(JSON.parse((await run('--json')).stdout)).to.deep.nested.include({
      'recovery.id': recovery!.id,
      isNew: false,
      missing: []
    })
  })

  it('is recovered alone if it is a partition, and keeps its place in its stream', async () => {
    expect(purgedPartitions).to.not.be.empty
    const intact = [...parcels.partitions.keys()].find(partition => !purgedPartitions.includes(partition))!
    expect(await failureOf(operator.recoverStream(`parcels/${intact}`, { acceptLoss: true })))
      .to.be.instanceOf(InvalidArgumentError)
    for (const partition of purgedPartitions) {
      await operator.recoverStream(`parcels/${partition}`, { acceptLoss: true })
    }
    const whole = await operator.openStream('parcels')
    await Promise.all(whole.partitions.map(async (_, partition) => whole.append('after', { partition })))

    expect(whole.partitions.map(({ id }) => id)).to.deep.equal(parcels.partitions.map(({ id }) => id))
    expect(await collect(whole.stream())).to.have.length(20 - purgedPartitions.length)
  })

  it('erases blocks from before the recovery', async () => {
    const { stream, blocks } = {
      ...written.get('erased')!,
      ...await operator.recoverStream(written.get('erased')!.stream.name, { acceptLoss: true })
    }
    await stream.erase([blocks[1]!.token], { delayMs: 0 })

    await eventually('the block is erased', async () => !(await textsOf(stream)).includes(blocks[1]!.text))
    expect(await textsOf(stream)).to.include.members([blocks[0]!.text, blocks[2]!.text])
  })

  it("stays as it is if the catalog doesn't list its recovery, and replaces a listed one that can't be used", async () => {
    const { stream: { name }, blocks } = written.get('forged')!
    const { recoverer } = await cluster.connect(REMAINING, { privateKey, deadlineMs: 3_000 })
    const signal = giveUpSignal()
    const planned = async (): Promise<RecoveryPlan> =>
      await recoverer.plan(await recoverer.survey(name, signal), [], signal)
    const plan = await planned()
    const signed = await recoverer.sign(plan, {}, signal)
    const offered = { from: 0, to: 1, sources: [recoveredSource(plan.cut, signed)] }

    expect(await failureOf(recoverer.serve(plan, offered, signal))).to.be.instanceOf(StreamUnavailableError)
    expect(await planned()).to.include({ needs: 'signing' }).and.nested.include({ 'cut.segment.descriptor.number': 0 })

    // an operator lists a seal of a key that the segment doesn't name
    await recoverer.record(
      plan,
      await recoverer.sign(plan, { signer: keyOf(1), isNewKey: true }, signal),
      signal
    )
    const { stream, recovery, isNew } = await operator.recoverStream(name, { acceptLoss: true })
    expect({ key: recovery.key, isNew }).to.deep.equal({ key: operator.peerId, isNew: true })
    expect(await textsOf(stream)).to.deep.equal(blocks.map(({ text }) => text))
  })

  it('is backed up and read across the gap, also before anything is written after it', async () => {
    const { stream: { name }, blocks } = written.get('backed up')!
    const { stream } = await operator.recoverStream(name, { acceptLoss: true })
    for (const other of await operator.listStreams()) {
      if (![stream.id, cluster.file.cluster].includes(other.stream) && other.partitionOf == null) {
        const opened = await operator.openStream(other.name === parcels.name ? other.name : other.stream)
        await opened.remove()
      }
    }
    const folder = join(cluster.dir, 'backup')
    const texts = blocks.map(({ text }) => text)
    for (const more of [[], [], ['one more'], ['and another']]) {
      await Promise.all(more.map(async text => await stream.append(text)))
      texts.push(...more)
      await backup(operator, folder)
      expect((await verifyBackup(folder)).errors).to.deep.equal([])
      expect((await textsInRun(folder, name)).map(text => text.trimEnd())).to.deep.equal(texts)
    }
  })
})
