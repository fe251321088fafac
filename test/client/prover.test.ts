import { expect } from 'chai'
import { InvalidCertificateError, InvalidDescriptorError, StreamUnavailableError } from '../../src/base/errors.js'
import { encodeProof, verifyProof, verifyProofFile } from '../../src/chain/index.js'
import { Client } from '../../src/api/surface.js'
import { verifySignature } from '../chain/examples.js'
import { patientClock } from '../patient-clock.js'
import { FakeLog } from './fake-log.js'
import { FakeCluster, FakeConnector } from './fake-node.js'
import { collect, rejection, text } from './support.js'
import type { CertifiedSeal, Proof, Shard } from '../../src/chain/index.js'
import type { Stream } from '../../src/api/surface.js'

describe('a stream with many segments', () => {
  let cluster: FakeCluster
  let log: FakeLog
  let clients: Client[]
  /** number of seals that clients have received */
  let received: number
  let blamed: string[]

  beforeEach(async () => {
    cluster = new FakeCluster(6)
    clients = []
    received = 0
    blamed = []
    log = cluster.log((await connect().client.createStream('orders', { content: 'bytes' })).id)
  })
  afterEach(async () => {
    await Promise.all(clients.map(async client => client.close()))
  })

  function connect (): { readonly client: Client, readonly connector: FakeConnector } {
    const connector = new FakeConnector(cluster)
    const seals = connector.seals.bind(connector)
    connector.seals = async (...asked) => {
      const answer = await seals(...asked)
      received += answer.length
      return answer
    }
    const client = new Client(connector, {
      clock: patientClock,
      peers: cluster.peers,
      deadlineMs: 300,
      backoff: { firstMs: 1, maxMs: 5 },
      onInvalidData: peerId => blamed.push(peerId)
    })
    clients.push(client)

    return { client, connector }
  }

  const open = async (): Promise<Stream> => connect().client.openStream(log.stream)

  /** Adds segments with one record each, so that the record of segment n has height 2n. */
  function grow (
    count: number,
    shardsOf: (number: number) => readonly Shard[] = () => cluster.shards.slice(0, 3)
  ): void {
    for (let added = 0; added < count; added++) {
      const { number } = log.tail.descriptor
      log.put([Buffer.from(`in segment ${number}`)])
      log.seal(shardsOf(number + 1))
    }
  }

  const textsOf = async (proof: Proof): Promise<string[]> =>
    (await verifyProofFile(encodeProof(proof), verifySignature, { stream: log.stream })).records.map(({ data }) =>
      text(data)
    )
  const withoutSignatures = (seal: CertifiedSeal): CertifiedSeal => ({
    ...seal,
    certificate: { ...seal.certificate, signatures: [] }
  })

  it('is read and proven with two seals, while its shards stay the same', async () => {
    grow(1001)
    const stream = await open()
    expect((await collect(stream.stream({ from: 2000, limit: 1 }))).map(block => block.text())).to.deep.equal([
      'in segment 1000'
    ])
    expect(received).to.equal(2)

    const [early, late] = [await stream.prove({ height: 2 }), await stream.prove({ height: 2000 })]
    expect([early.seals.length, late.seals.length]).to.deep.equal([1, 2])
    expect(await textsOf(late)).to.deep.equal(['in segment 1000'])
    expect(encodeProof(late).length).to.be.at.most(2 * encodeProof(early).length)
  })

  it('has proofs that stay small when one is made for each segment in turn', async () => {
    grow(12)
    const stream = await open()
    const counts: number[] = []
    for (let number = 0; number < 12; number++) {
      counts.push((await stream.prove({ height: 2 * number })).seals.length)
    }

    expect(counts).to.deep.equal([0, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2])
  })

  it('is proven by the seals around a change of its shards, and skips the others', async () => {
    grow(300, number => number < 150 ? cluster.shards.slice(0, 3) : cluster.shards.slice(3))
    const proof = await (await open()).prove({ height: 598 })

    expect(await textsOf(proof)).to.deep.equal(['in segment 299'])
    expect(proof.seals.map(({ certificate }) => [certificate.end / 2 - 1, certificate.signatures.length])).to.deep
      .equal(
        [[148, 0], [149, 2], [297, 0], [298, 2]]
      )
  })

  it('is proven though its shard changes with every segment', async () => {
    grow(40, number => [cluster.shards[number % 6]!])
    const proof = await (await open()).prove({ height: 78 })

    expect(await textsOf(proof)).to.deep.equal(['in segment 39'])
  })

  it('has no valid proof that skips to a segment of other shards, or backwards', async () => {
    grow(10, number => number < 5 ? cluster.shards.slice(0, 3) : cluster.shards.slice(2, 5))
    const stream = await open()
    const all = await stream.parts.first.seals(0, undefined, undefined)
    const proof = await stream.prove({ height: 18 })
    const failure = async (...seals: CertifiedSeal[]): Promise<Error> =>
      rejection(verifyProof({ ...proof, seals }, verifySignature))

    // only one of the first shards has signed the seal of segment 8
    expect(await failure(withoutSignatures(all[7]!), all[8]!)).to.be.instanceOf(InvalidCertificateError)
      .with.property('reason', 'no majority of the copies of segment 0 has signed the seal of segment 8')
    expect(await failure(withoutSignatures(all[2]!), all[3]!, withoutSignatures(all[1]!), all[2]!))
      .to.be.instanceOf(InvalidDescriptorError)
    // the first seal of a skip must name the segment that the second one ends
    expect(await failure(withoutSignatures(all[1]!), all[3]!)).to.be.instanceOf(InvalidDescriptorError)
  })

  it("is read from another node's seals if one makes up a skip, and only that node is blamed", async () => {
    grow(10)
    const liar = cluster.node(5)
    // the same stream, continued by the liar alone with the names of the true shards among its signers
    const forged = new FakeLog(log.settings, log.segments[0]!.descriptor.shards, '0'.repeat(32), liar.peerId)
    for (let number = 0; number < 10; number++) {
      forged.put([Buffer.from('made up')])
      forged.seal(cluster.shards.slice(0, 3), { streamId: log.stream })
    }
    const { client, connector } = connect()
    const honest = connector.seals.bind(connector)
    let hasLied = false
    connector.seals = async (peer, request, signal) => {
      if (peer.peerId !== liar.peerId) {
        return hasLied ? honest(peer, request, signal) : []
      }
      hasLied = true
      return forged.segments.slice(request.from, request.from + request.limit).map(({ frames, certificate }) => ({
        frameBytes: frames.at(-1)!.bytes,
        certificate: { ...certificate!, stream: log.stream }
      }))
    }
    const stream = await client.openStream(log.stream)

    expect((await collect(stream.stream({ from: 18 }))).map(block => block.text())).to.deep.equal(['in segment 9'])
    expect([...new Set(blamed)]).to.deep.equal([liar.peerId])
  })

  it("retries a proof of a receipt until a node knows the receipt's segment, and gives up at the deadline", async () => {
    grow(1)
    log.put([Buffer.from('later')])
    const receipt = log.receipt()
    const stream = await open()
    const knowUpTo = (height: number): void => {
      cluster.nodes.forEach(node => {
        node.behindFrom = height
      })
    }

    knowUpTo(1)
    expect(await rejection(stream.prove({ height: 3, count: 0, receipt }))).to.be.instanceOf(StreamUnavailableError)

    const before = cluster.node(0).lookups
    const proving = stream.prove({ height: 3, count: 0, receipt })
    while (cluster.node(0).lookups < before + 3) {
      await new Promise(resolve => setImmediate(resolve))
    }
    knowUpTo(Infinity)
    expect((await proving).receipt).to.equal(receipt)
  })
})
