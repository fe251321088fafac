/**
 * Writes `examples/verify/vectors.json`: proofs of a real cluster, and forgeries with valid checksums. Run it after the
 * format has changed: `node dist/scripts/build/proof-vectors.js`.
 */
import { writeFile } from 'node:fs/promises'
import { encodeProof, toText } from '../../src/chain/index.js'
import { signer } from '../../test/chain/examples.js'
import { answerTo, VECTORS_FILE } from '../../test/chain/proof-vectors.js'
import { SignedStream } from '../../test/chain/signed-stream.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import type { CertifiedSeal, Proof } from '../../src/chain/index.js'
import type { ProofVector } from '../../test/chain/proof-vectors.js'

const vectors: ProofVector[] = []

function adder (isValid: boolean) {
  return async (name: string, stream: string, proof: Proof, recoveries: string[] = []): Promise<void> => {
    const vector = { name, stream, recoveries, proof: toText(encodeProof(proof)) }
    const expected = await answerTo(vector)
    if ((expected !== 'invalid') !== isValid) {
      throw new Error(`The proof of ${name} is ${isValid ? 'invalid' : 'valid'}`)
    }
    vectors.push({ name, stream, recoveries, expected, proof: vector.proof })
  }
}

const [valid, invalid] = [adder(true), adder(false)]
const flipped = (bytes: Uint8Array, at: number): Uint8Array => bytes.map((byte, index) => byte ^ Number(index === at))
const unsigned = (seal: CertifiedSeal): CertifiedSeal => ({
  ...seal,
  certificate: { ...seal.certificate, signatures: [] }
})

/** Returns a stream whose segments are on these shards after the first, with a block in the last one. */
async function moved (...shards: number[][]): Promise<SignedStream> {
  const stream = new SignedStream(undefined, [signer(4).peerId])
  for (const next of shards) {
    stream.append(['earlier'])
    await stream.seal(next)
  }
  stream.append(['a book'])

  return stream
}

async function lastOf (stream: SignedStream, change?: Partial<Proof>): Promise<Proof> {
  return await stream.proof(stream.end - 1, stream.end, change)
}

async function addForgeries (): Promise<void> {
  const long = new SignedStream()
  long.append(Array.from({ length: 100 }, (_, index) => `block ${index}`))
  const { stream: id } = long
  const proof = await long.proof(20, 22)
  await valid('two blocks with a path', id, proof)
  await valid('a block below the last leaf of an uneven tree', id, await long.proof(90, 91))
  await invalid('changed data', id, { ...proof, blocksBytes: flipped(proof.blocksBytes, 66) })
  await invalid('another height', id, { ...proof, from: 36, to: 38 })
  await invalid('data beyond the range', id, { ...proof, to: 21 })
  await invalid('a path that is too short', id, { ...proof, path: proof.path.slice(1) })
  await invalid('a path that is too long', id, { ...proof, path: [...proof.path, proof.prevHash] })
  await invalid('a minority', id, { ...proof, receipt: await long.receipt([0]) })
  await invalid('a repeated signer', id, { ...proof, receipt: await long.receipt([0, 0]) })
  await invalid('a signer that is no shard', id, { ...proof, receipt: await long.receipt([0, 3]) })
  await invalid('signatures of another epoch', id, { ...proof, receipt: { ...proof.receipt, epoch: 2 } })

  const steady = await moved([0, 1, 2], [0, 1, 2], [0, 1, 2])
  const [first, second, third] = steady.seals as [CertifiedSeal, CertifiedSeal, CertifiedSeal]
  await invalid('another stream', steady.stream, proof)
  await valid('a skip', steady.stream, await lastOf(steady, { seals: [unsigned(second), third] }))
  await invalid('an unfinished skip', steady.stream, await lastOf(steady, { seals: [unsigned(third)] }))
  await invalid('a missing seal', steady.stream, await lastOf(steady, { seals: [first, third] }))

  const away = await moved([2, 3, 4], [2, 3, 4])
  const skipping = [unsigned(away.seals[0]!), away.seals[1]!]
  await valid('a move to other shards', away.stream, await lastOf(away))
  await invalid('a skip to foreign shards', away.stream, await lastOf(away, { seals: skipping }))
  const taken = await moved()
  taken.signers = [0]
  await taken.seal([0, 3, 4], [0, 1])
  taken.append(['a forgery'])
  await invalid('a move without the votes of a majority', taken.stream, await lastOf(taken))

  const lost = await moved()
  const { recovery } = await lost.recover()
  lost.append(['after the gap'])
  await valid('an accepted recovery', lost.stream, await lastOf(lost), [recovery.id])
  await invalid('a recovery that is not accepted', lost.stream, await lastOf(lost))
  await lost.seal([0, 1, 2])
  lost.append(['later'])
  const hiding = [unsigned(lost.seals[0]!), lost.seals[1]!]
  await invalid('a skip over a recovery', lost.stream, await lastOf(lost, { seals: hiding }))

  const settings = { name: 'orders/1', partitions: 2, partition: 1, writers: [], readers: [], admins: [] }
  const invented = new SignedStream(undefined, undefined, settings, { of: id, signers: [3, 4, 2] })
  invented.append(['a forgery'])
  const link = { genesisBytes: long.genesisBytes, seals: [], signatures: [] }
  await invalid('an invented partition', id, await lastOf(invented, { link }))
}

async function addReal (cluster: LocalCluster): Promise<void> {
  const client = await cluster.operator()
  const orders = await client.createStream('orders', { content: 'records' })
  const headers = [{ name: 'trace', value: 'a1' }, { name: 'é' }]
  await orders.append({ key: 'order-7', headers, value: 'paid 42 EUR', time: 1_700_000_000_000 })
  await orders.append({ key: 'order-6' })
  await orders.append({ value: '' })
  await valid(
    'a record with headers, a tombstone and an empty value',
    orders.id,
    await orders.prove({ height: 0, count: 3 })
  )

  const parted = await client.createStream('parted', { content: 'records', partitions: 2 })
  const { token } = await parted.partitions[1]!.append({ value: 'in partition 1' })
  await valid('a later partition', parted.id, await parted.prove(token))

  const table = await client.createStream('table', { compact: true })
  await table.append({ key: 'ada', value: 'old' })
  const { height } = await table.append({ key: 'ada', value: 'new' })
  await table.compact()
  const survivor = await table.prove({ height })
  await valid('the survivor of a compaction', table.id, survivor)
  await invalid('a survivor without its generation', table.id, {
    ...survivor,
    compacted: { ...survivor.compacted!, seals: survivor.compacted!.seals.slice(0, -1) }
  })
  await invalid('a record that poses as a survivor', table.id, {
    ...await orders.prove({ height: 0 }),
    compacted: survivor.compacted!
  })
}

const cluster = await LocalCluster.start(3)
try {
  await addReal(cluster)
} finally {
  await cluster.stop()
}
await addForgeries()
await writeFile(VECTORS_FILE, `${JSON.stringify(vectors, null, 2)}\n`)
