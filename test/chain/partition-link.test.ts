import { expect } from 'chai'
import { InvalidCertificateError, InvalidProofError, RecoveryNotAcceptedError } from '../../src/base/errors.js'
import { encodeProof, partitionClaimBytes, verifyProofFile } from '../../src/chain/index.js'
import { expectFailure } from '../features/archive/expect-failure.js'
import { signer, verifySignature } from './examples.js'
import { keyOf, SignedStream } from './signed-stream.js'
import type { PartitionLink, Proven } from '../../src/chain/index.js'

describe("the proof of a partition, verified with its stream's id", () => {
  let whole: SignedStream

  /** Returns a partition with one block, on the shards of `whole` or on others. */
  const partitionOn = (signers: number[], of = whole.stream): SignedStream => {
    const partition = new SignedStream(
      undefined,
      undefined,
      { name: 'orders/1', partitions: 2, partition: 1, writers: [], readers: [], admins: [] },
      { of, signers }
    )
    partition.append(['a book'])
    return partition
  }
  const linkFor = async ({ stream }: SignedStream, by: number[]): Promise<PartitionLink> => ({
    genesisBytes: whole.genesisBytes,
    seals: whole.seals,
    signatures: await Promise.all(by.map(async index => {
      const { peerId, incarnation } = signer(index)
      return { peerId, incarnation, signature: await keyOf(index).sign(partitionClaimBytes(stream, incarnation)) }
    }))
  })
  const verify = async (partition: SignedStream, link?: PartitionLink, recoveries?: string[]): Promise<Proven> =>
    await verifyProofFile(encodeProof(await partition.proof(0, 1, { link })), verifySignature, {
      stream: whole.stream,
      recoveries
    })

  beforeEach(() => {
    whole = new SignedStream(undefined, [signer(4).peerId], { partitions: 2 })
  })

  it('is valid if the shards of partition 0 have signed its receipt, or its link', async () => {
    const [near, far] = [partitionOn([0, 1, 2]), partitionOn([3, 4, 2])]

    expect(await verify(near, await linkFor(near, []))).to.include({ stream: near.stream, isStreamConfirmed: true })
    expect(await verify(far, await linkFor(far, [0, 1]))).to.include({ stream: far.stream, isStreamConfirmed: true })
  })

  it('is invalid for a stream that only claims to be one', async () => {
    const [real, invented] = [partitionOn([0, 1, 2]), partitionOn([3, 4, 2])]
    const ownGenesis = { ...await linkFor(invented, [3, 4]), genesisBytes: invented.genesisBytes }

    await expectFailure(verify(invented), InvalidProofError, 'claims to be a partition')
    await expectFailure(verify(invented, await linkFor(invented, [])), InvalidProofError, 'claims to be a partition')
    await expectFailure(verify(invented, ownGenesis), InvalidProofError, 'claims to be a partition')
    await expectFailure(verify(invented, await linkFor(invented, [2])), InvalidCertificateError, 'no majority')
    await expectFailure(verify(invented, await linkFor(invented, [3, 4])), InvalidCertificateError, 'has no copy of')
    await expectFailure(verify(invented, await linkFor(real, [0, 1])), InvalidCertificateError, 'signature')
  })

  it('is invalid for the partition of another stream on the same nodes', async () => {
    const other = partitionOn([0, 1, 2], new SignedStream().stream)

    await expectFailure(verify(other, await linkFor(other, [0, 1])), InvalidProofError, `not of ${whole.stream}`)
  })

  it('needs the recovery that has named the shards of its link, also within a list of ids', async () => {
    const partition = partitionOn([3, 4, 2])
    const { recovery } = await whole.recover()
    const link = await linkFor(partition, [0, 1])

    await expectFailure(verify(partition, link), RecoveryNotAcceptedError, recovery.id)
    expect((await verify(partition, link, [`${whole.stream},${recovery.id}`])).recoveries.map(({ id }) => id))
      .to.deep.equal([recovery.id])
  })
})
