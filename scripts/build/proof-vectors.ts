/**
 * Writes `examples/verify/vectors.json`: proofs of a real cluster, and forgeries with valid checksums. Run it after the
 * format has changed: `node dist/scripts/build/proof-vectors.js`.
 */
import { writeFile } from 'node:fs/promises'
import { encodeProof, toText, verifyProof } from '../../src/chain/index.js'
import { LENGTH_ERASED, LENGTH_LEFT_OUT } from '../../src/chain/frames/frame-layout.js'
import { sign, signer, verifySignature } from '../../test/chain/examples.js'
import { stripped } from '../../test/chain/forged-proofs.js'
import { answerTo, VECTORS_FILE } from '../../test/chain/proof-vectors.js'
import { keyOf, SignedStream } from '../../test/chain/signed-stream.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import type { CertifiedSeal, Proof } from '../../src/chain/index.js'
import type { ProofVector } from '../../test/chain/proof-vectors.js'

type Given = Partial<Pick<ProofVector, 'recoveries' | 'recoveryKeys' | 'has'>>

/** deeper than the parsers of Python and Go accept by themselves */
const DEEP = 10_001
/** Each is JSON, or nearly so, in a way that some language's parser or encoder treats differently. */
const VALUES = [
  '{"id":12345678901234567890,"price":1.10,"big":1E400,"zero":-0}',
  ' {\r\n\t"a" : [ ],\n"a": {} }\n',
  '"<é>&\u2028\u007f😀 \\ud800 \\u00E9 \\/"',
  `${'['.repeat(DEEP)}{"]":1}${']'.repeat(DEEP)}`,
  `${'['.repeat(DEEP)}1,${']'.repeat(DEEP)}`,
  '9'.repeat(4_400),
  'say "\\" <é>&\u2028\u007f\u0000\u001f\b\f\n\r\t😀',
  ...[
    'null',
    'NaN',
    '-Infinity',
    '01',
    '1.',
    '1e',
    '-',
    '1 2',
    '[1,]',
    '{"a"}',
    '{1:2}',
    '[1}',
    'tru',
    '\ufeff1',
    '\f1'
  ],
  ...['"\t"', '"\\x"', '"\\u12"', '"open', ' ']
]

const vectors: ProofVector[] = []

function adder (isValid: boolean) {
  return async (name: string, stream: string, proofs: Proof | Proof[], given: Given = {}): Promise<void> => {
    const question = { name, stream, recoveries: [], recoveryKeys: [], ...given }
    const proof = [proofs].flat().map(each => toText(encodeProof(each))).join('')
    const expected = await answerTo({ ...question, proof })
    if ((expected !== 'invalid') !== isValid) {
      throw new Error(`The proof of ${name} is ${isValid ? 'invalid' : 'valid'}`)
    }
    vectors.push({ ...question, expected, proof })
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
  await valid('an accepted recovery', lost.stream, await lastOf(lost), { recoveries: [recovery.id] })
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

async function addRecoveryKeys (): Promise<void> {
  const given = { recoveryKeys: [signer(4).peerId] }
  const lost = await moved()
  const { recovery: { end } } = await lost.recover()
  lost.append(['after the gap'])
  const [seal] = lost.seals as [CertifiedSeal]
  const signatures = seal.certificate.signatures.map(each => ({ ...each, signature: flipped(each.signature, 0) }))
  const forged = [{ ...seal, certificate: { ...seal.certificate, signatures } }]
  await valid('a recovery of an accepted key', lost.stream, await lastOf(lost), given)
  await valid('a record that only an accepted key has signed', lost.stream, await lost.proof(0, 1), given)
  await invalid('a recovery of another key', lost.stream, await lastOf(lost), { recoveryKeys: [signer(3).peerId] })
  await invalid('a recovery with a wrong signature', lost.stream, await lastOf(lost, { seals: forged }), given)

  const posing = await moved()
  await posing.recover({ signer: { ...keyOf(3), peerId: signer(4).peerId } })
  posing.append(['a forgery'])
  await invalid('a recovery that only names an accepted key', posing.stream, await lastOf(posing), given)

  const range = [await lost.proof(0, end), await lastOf(lost)]
  await valid('a range through a recovery', lost.stream, range, { ...given, has: [lost.stream] })
  const before = await moved()
  before.append(['lost'])
  await invalid('a kept token that a recovery has lost', lost.stream, range, {
    ...given,
    has: [await tokenOf(before, 1)]
  })
}

async function tokenOf (stream: SignedStream, height: number): Promise<string> {
  const { records } = await verifyProof(await stream.proof(height, height + 1), verifySignature)

  return records[0]!.token
}

/** Adds what a company can do with all keys, if its auditor has kept the token of the event at height 2. */
async function addRanges (): Promise<void> {
  const honest = new SignedStream()
  const first = honest.append(['event 0'])
  const rewritten = async (...events: number[]): Promise<SignedStream> => {
    const stream = new SignedStream()
    stream.frames.push(first)
    return await continued(stream, events)
  }
  const continued = async (stream: SignedStream, events: number[]): Promise<SignedStream> => {
    stream.append(events.map(event => `event ${event}`))
    await stream.seal([0, 1, 2])
    stream.append(['later 0', 'later 1'])
    return stream
  }
  const rangeOf = async (stream: SignedStream): Promise<[Proof, Proof]> => {
    const { baseHeight } = stream.segment.descriptor
    return [await stream.proof(0, baseHeight), await stream.proof(baseHeight, stream.end)]
  }
  const { stream: id } = await continued(honest, [1, 2])
  const [sealed, open] = await rangeOf(honest)
  const given = { has: [await tokenOf(honest, 2)] }
  const changed = await rangeOf(await rewritten(9, 2))

  await valid('an honest range', id, [sealed, open], { has: [id, ...given.has] })
  await valid('a range with a record that is marked as erased', id, [stripped(sealed, LENGTH_ERASED), open], given)
  await valid('a range that begins later', id, [open], { has: [await tokenOf(honest, 4)] })
  await invalid('a first audit that begins later', id, [open], { has: [id] })
  await invalid('a history without an event', id, await rangeOf(await rewritten(2)), given)
  await invalid('a history with a changed event', id, changed, given)
  await invalid('a history in another order', id, await rangeOf(await rewritten(2, 1)), given)
  await invalid('a new history after the kept one', id, [sealed, changed[1]], given)
  await invalid('a range without a seal', id, [await honest.proof(0, 3), open], given)
  await invalid('a range without a record and a seal', id, [await honest.proof(0, 2), open], { has: [id] })
  await invalid('a range with swapped proofs', id, [open, sealed], given)
  await invalid('a range with a repeated proof', id, [sealed, sealed, open], given)
  await invalid('a range with changed data', id, [{ ...sealed, blocksBytes: flipped(sealed.blocksBytes, 66) }], given)
  await invalid('a range that ends before the kept record', id, [await honest.proof(0, 2)], given)
  await invalid('a range that begins after the kept record', id, [await honest.proof(3, 4), open], given)
  await invalid('a range that leaves out a record', id, [stripped(sealed, LENGTH_LEFT_OUT), open], given)
  await invalid('a range of another stream', (await moved()).stream, [sealed, open], given)
  await invalid('an empty range', id, [], given)

  const receipt = { ...changed[0].receipt, hash: sealed.receipt.hash }
  const signatures = await Promise.all([0, 1].map(async index => await sign(signer(index), receipt)))
  const posing = { ...changed[0], receipt: { ...receipt, signatures } }
  await invalid("a receipt with the kept history's hash, and another history's root", id, [posing], given)

  const settings = { name: 'orders/1', partitions: 2, partition: 1, writers: [], readers: [], admins: [] }
  const invented = new SignedStream(undefined, undefined, settings, { of: id, signers: [0, 1, 2] })
  invented.frames.push(...honest.frames.slice(0, 2))
  const link = { genesisBytes: honest.genesisBytes, seals: [], signatures: [] }
  await invalid('the kept chain in an invented partition', id, [await invented.proof(0, 3, { link })], given)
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

  const odd = await client.createStream('odd', { content: 'records' })
  const binary = Uint8Array.of(0xed, 0xa0, 0x80)
  await odd.append({ key: binary, headers: [{ name: '"\n'.repeat(70), value: binary }], value: binary, time: 0 })
  await odd.append({ key: 'k'.repeat(200), value: 'signed' }, { sign: true })
  for (const value of VALUES) {
    await odd.append({ value })
  }
  await valid(
    'values that languages print differently',
    odd.id,
    await odd.prove({ height: 0, count: VALUES.length + 2 })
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
await addRecoveryKeys()
await addRanges()
await writeFile(VECTORS_FILE, `${JSON.stringify(vectors, null, 2)}\n`)
