import { cp, open, readdir, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  ErasedError,
  ErasureDueError,
  NodeLossError,
  NotAllowedError,
  NotErasableError
} from '../../src/base/errors.js'
import { encodeProof, verifyProofFile } from '../../src/chain/index.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { patienceMs } from '../patience.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { writeLines } from '../cluster/lines.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { AppendResult, Client, Stream } from '../../src/api/surface.js'
import type { TestnetNode } from '../../src/cli/testnet/testnet.js'

const MARKER = 'Ada Lovelace, 12 St James Square'

const found = async ({ data }: TestnetNode): Promise<string[]> => await filesWith(data, MARKER)

describe('erased data', () => {
  let cluster: ProcessCluster
  let client: Client
  let stream: Stream
  let secrets: AppendResult[]
  let proof: Uint8Array
  let blocks: number

  before(async () => {
    cluster = await ProcessCluster.start(3)
    client = await cluster.connect()
    stream = await client.createStream('people', { content: 'bytes', segmentBytes: 64 * 1024 })
    await using writer = stream.writer()
    await writeLines(writer, 0, 600)
    await writer.flush()
    secrets = [await stream.append(Buffer.from(`${MARKER} 1`), { ack: 'all' })]
    await writeLines(writer, 600, 1600)
    await writer.flush()
    secrets.push(await stream.append(Buffer.from(`${MARKER} 2`), { ack: 'all' }))
    await writeLines(writer, 1600, 1610)
    await writer.flush()
    // the disk of a node as it was before anything was erased
    await cluster.nodes[2]!.kill('SIGTERM')
    await cp(cluster.nodes[2]!.data, `${cluster.nodes[2]!.data}.old`, { recursive: true })
    await cluster.nodes[2]!.restart()
    blocks = (await stream.verify()).entries.data
    proof = encodeProof(await stream.prove(secrets[0]!.token))
  })

  after(async () => {
    await cluster.stop()
  })

  it('can be kept by canceling the request, and needs a block and a permission', async () => {
    const { height, dueAt, requestedAt } = (await stream.erase([secrets[0]!.token], { reference: 'TICKET-9' }))[0]!
    expect(dueAt - requestedAt).to.equal(24 * 3_600_000_000)
    await stream.erasures.cancel(height)
    expect((await stream.erasures.list())[0]).to.deep.include({ reference: 'TICKET-9', records: 1, ranges: [] })
    expect(Buffer.from((await stream.fetch(secrets[0]!.token)).data).toString()).to.equal(`${MARKER} 1`)

    expect(await failureOf(stream.erase([1_000_000]))).to.be.instanceOf(NotErasableError)
    const other = await (await cluster.connect()).openStream('people')
    expect(await failureOf(other.erase([1]))).to.be.instanceOf(NotAllowedError).with.property('right', 'erase')
  })

  it('is served by no node, and gone from all their files, although one was away, one repaired its copy, and the master was killed', async () => {
    const damaged = cluster.nodes[0]!
    const [sealed] = (await found(damaged)).filter(path => path.endsWith('.data')).sort()
    const file = await open(sealed!, 'r+')
    await file.write('X', (await readFile(sealed!)).indexOf(MARKER) + MARKER.length)
    await file.close()
    await (await cluster.operator()).scrub()
    expect((await found(damaged)).some(path => path.includes('quarantined'))).to.equal(true)

    const away = cluster.nodes.find(({ peerId }) => peerId !== cluster.nodes[0]!.peerId)!
    await away.kill('SIGKILL')
    const master = await cluster.masterOf(client, stream)
    const { height, due } = (await stream.erase(secrets.map(({ token }) => token), { delayMs: 0 }))[0]!
    expect(due).to.equal(height)
    expect(await failureOf(stream.erasures.cancel(height))).to.be.instanceOf(ErasureDueError)
    for (const { peerId } of cluster.nodes.filter(node => node !== away)) {
      await eventually('the node hides the data', async () => {
        const read: string[] = []
        for await (const { data } of stream.stream({ node: peerId })) {
          read.push(Buffer.from(data).toString())
        }
        return read.length === blocks - 2 && !read.some(text => text.includes(MARKER))
      })
    }

    await master.kill('SIGKILL')
    await away.restart()
    await master.restart()
    const { statements } = await stream.erasures.gone()
    expect(statements.map(({ peerId }) => peerId)).to.have.members(cluster.nodes.map(({ peerId }) => peerId))
    for (const node of cluster.nodes) {
      expect(await found(node)).to.deep.equal([])
    }
  })

  it('leaves the chain, its certificates and old proofs valid', async () => {
    expect((await stream.verify()).entries.data).to.equal(blocks)
    expect((await verifyProofFile(proof, verifySignature, { stream: stream.id })).records).to.have.length(1)
    expect(await failureOf(stream.fetch(secrets[1]!.token))).to.be.instanceOf(ErasedError).with.property(
      'height',
      secrets[1]!.height
    )
    expect(await stream.poll({ after: secrets[0]!.token, limit: 3 })).to.have.length(3)
  })

  it('is not served by a node that was restored from an old volume, which is listed until it has a new directory', async () => {
    const node = cluster.nodes[2]!
    await node.kill('SIGTERM')
    await rm(node.data, { recursive: true })
    await rename(`${node.data}.old`, node.data)
    expect(await found(node)).not.to.deep.equal([])
    await node.restart()

    for await (const { data } of stream.stream({ node: node.peerId })) {
      expect(Buffer.from(data).toString()).not.to.include(MARKER)
    }
    expect((await stream.erasures.report()).state).to.equal('in progress')

    await node.kill('SIGTERM')
    for (const name of (await readdir(node.data)).filter(name => name !== 'key')) {
      await rm(join(node.data, name), { recursive: true })
    }
    await node.restart()
    await eventually(
      "it has copied the first secret's segment",
      async () =>
        (await readdir(join(node.data, 'streams', stream.id)).catch((): string[] => []))
          .some(name => name.startsWith('0000000001') && name.endsWith('.index'))
    )
    await eventually('all nodes state it', async () => (await stream.erasures.report()).state === 'done')
    expect(await found(node)).to.deep.equal([])
  })

  it('may be left on a removed node, which statements name until an operator confirms its deletion', async () => {
    const operator = await cluster.operator()
    const { peerId } = cluster.nodes[2]!
    // the others may not have confirmed their copies of the catalog's segments yet
    await eventually(
      'nothing would be lost',
      async () =>
        await operator.cluster.remove(peerId, { force: true }).then(() => true, (err: unknown) => {
          expect(err).to.be.instanceOf(NodeLossError)
          return false
        })
    )
    await eventually('statements name it', async () => (await stream.erasures.report()).state === 'your action')

    await operator.cluster.forget(peerId)
    await eventually('no statement names it', async () => {
      const { statements, state } = await stream.erasures.report()
      return statements.length === 2 && state === 'done'
    })
  })

  it('is not waited for on that node by a client that still knows it', async () => {
    await cluster.nodes[2]!.kill('SIGKILL')
    const { statements, state } = await stream.erasures.gone({ signal: AbortSignal.timeout(patienceMs()) })
    expect([statements.length, state]).to.deep.equal([2, 'done'])
  })
})
