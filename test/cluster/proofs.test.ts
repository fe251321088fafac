import { expect } from 'chai'
import { RecordNotFoundError } from '../../src/base/errors.js'
import { encodeProof, verifyProofFile } from '../../src/chain/index.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { failureOf } from './eventually.js'
import { lineOf, writeLines } from './lines.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { AppendResult, Client, Stream } from '../../src/api/surface.js'

const LINES = 4_000
const PROVEN = 40

describe('proofs', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream
  let files: Uint8Array[]

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
    stream = await client.createStream('proven', { content: 'bytes', segmentBytes: 64 * 1024 })
  })

  after(async () => {
    await cluster.stop()
  })

  it('result from appends during continuous writes, across seals', async () => {
    let last = 0
    await using writer = stream.writer({
      proof: true,
      onAck: ({ height, count }) => {
        last = height + count - 1
      }
    })
    const writing = writeLines(writer, 0, LINES)
    const proven: AppendResult[] = []
    for (let index = 0; index < PROVEN; index++) {
      // on a busy machine, a seal may not wait for the last shard's signature, so `all` comes after the other writes
      const ack = index < PROVEN * 0.9
        ? 'quorum'
        : await writing.then(async () => await writer.flush()).then(() => 'all' as const)
      proven.push(await stream.append(Buffer.from(`proven ${index}`), { proof: true, ack }))
    }
    await writing
    await writer.flush()

    files = []
    for (const appended of proven) {
      files.push(encodeProof(await stream.prove(appended)))
    }
    files.push(encodeProof(await stream.prove({ height: last })))
    expect((await stream.info()).segments.length).to.be.above(4)
  })

  it('are small, of any block, right after its append and in any state of its segment', async () => {
    const texts: string[] = []
    const expected: string[] = []
    for (let index = 0; index < 5; index++) {
      const text = `own ${index}: ${'y'.repeat(index * 1_000)}`
      const { token } = await stream.append(Buffer.from(text))
      const proof = await stream.prove(token)
      const { records: blocks } = await verifyProofFile(encodeProof({ ...proof, seals: [] }), verifySignature, {
        seals: proof.seals,
        stream: stream.id
      })
      expected.push(text, token)
      texts.push(...blocks.flatMap(({ data, token }) => [Buffer.from(data).toString(), token]))
      expect(encodeProof({ ...proof, seals: [] }).length).to.be.below(5_000 + text.length * 4 / 3)
    }
    expect(texts).to.deep.equal(expected)
  })

  it('verify every certificate from genesis to tail', async () => {
    const result = await stream.verify()

    expect(result.entries.data).to.equal(LINES + PROVEN + 5)
    expect(result.certificates).to.equal(result.entries.seal).and.to.be.above(3)
  })

  it('can be created later for blocks in sealed segments', async () => {
    const { records: blocks } = await verifyProofFile(encodeProof(await stream.prove({ height: 0 })), verifySignature)
    expect(blocks).to.have.length(1)
  })

  it('are refused immediately for heights after the end of a locked stream, also by nodes that have restarted', async () => {
    await stream.lock()
    for (const index of cluster.file.nodes.keys()) {
      await cluster.stopNode(index)
      await cluster.startNode(index)
    }
    const again = await (await cluster.connect()).openStream('proven')
    expect(await failureOf(again.prove({ height: 1_000_000 }))).to.be.instanceOf(RecordNotFoundError)
  })

  it('remain valid when the cluster is gone', async () => {
    await Promise.all(cluster.file.nodes.map(async (_, index) => {
      await cluster.stopNode(index)
    }))

    const texts: string[] = []
    for (const file of files) {
      const { records: blocks, signers, stream: id } = await verifyProofFile(file, verifySignature)
      expect(id).to.equal(stream.id)
      expect(signers.length).to.be.at.least(2)
      texts.push(...blocks.map(({ data }) => Buffer.from(data).toString()))
    }
    expect(texts.slice(0, PROVEN)).to.deep.equal(Array.from({ length: PROVEN }, (_, index) => `proven ${index}`))
    expect(texts.slice(PROVEN)).to.deep.equal([lineOf(LINES - 1).toString()])
  })
})
