/** Proofs in other languages: the verifiers in Python and Go, and the proofs that Kafka's clients get. */
import { execFile, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { decodeRecord, encodeProof, LARGE_BLOCK_BYTES_MAX, toText, verifyProofFile } from '../../src/chain/index.js'
import { ANONYMOUS } from '../../src/access/users.js'
import { RESOURCE } from '../../src/features/kafka/topics/config-definitions.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { signer, verifySignature } from '../chain/examples.js'
import { answerTo, VECTORS_FILE } from '../chain/proof-vectors.js'
import { SignedStream } from '../chain/signed-stream.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { needs } from '../needs.js'
import { pythonWith } from '../python.js'
import { makeKey, peerIdOf } from '../../src/transport/keys.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'
import type { Proof } from '../../src/chain/index.js'
import type { ProofVector } from '../chain/proof-vectors.js'

const FOLDER = dirname(VECTORS_FILE)
const GO_MODULE = join(FOLDER, '../../clients/go')

async function run (program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd: FOLDER })).stdout
}

/** Returns what a verifier prints for a vector, in the form of `expected`. */
function answerOf (vector: ProofVector, program: string, ...args: string[]): unknown {
  const { stream, recoveries, recoveryKeys, has, proof: input, expected } = vector
  const given = [
    ...recoveries.flatMap(id => has == null ? [id] : ['--recovery', id]),
    ...recoveryKeys.flatMap(key => ['--recovery-key', key]),
    ...has?.flatMap(token => ['--has', token]) ?? []
  ]
  const options = { cwd: FOLDER, input, encoding: 'utf8' } as const
  const { status, stdout, stderr } = spawnSync(program, [...args, stream, ...given], options)
  if (status !== 0 || expected === 'invalid') {
    return status === 1 && /^The (proof|file) is invalid: /.test(stderr) ? 'invalid' : `${status} ${stderr}`
  }
  const lines = stdout.split('\n').filter(line => line !== '' && !line.endsWith(',"erased":true}'))
  const isArray = has == null && stdout === `[${expected.records.join()}]\n`

  return {
    records: isArray ? expected.records : lines,
    recoveries: stderr.split('\n').filter(line => line.startsWith('recovery  '))
  }
}

/** Checks what a verifier prints about a proof that leaves out records, one without its seals, and two proofs. */
async function expectSummaries (program: string, ...args: string[]): Promise<void> {
  const stream = new SignedStream()
  stream.append(['zero'])
  await stream.seal([0, 1, 2])
  stream.append(['two', 'three', 'four'])
  const proof = await stream.proof(2, 3)
  const reportOn = (...proofs: Proof[]): string => {
    const input = Buffer.concat(proofs.map(encodeProof))
    const { status, stderr } = spawnSync(program, [...args, stream.stream], { cwd: FOLDER, input, encoding: 'utf8' })
    return `${status} ${stderr}`
  }

  expect(reportOn({ ...proof, to: 5 })).to.match(/^0 valid: 1 with data, 0 marked as erased, 2 left out\nnot checked: /)
  expect(reportOn({ ...proof, seals: [] })).to.match(/^1 .* Prove without --seals/)
  expect(reportOn(proof, await stream.proof(3, 4))).to.match(/^1 .*several proofs/)
}

/** Checks that a verifier accepts the ids of recoveries as `stream recoveries` prints them. */
async function expectJoinedIds (program: string, ...args: string[]): Promise<void> {
  const stream = new SignedStream(undefined, [signer(4).peerId])
  const ids: string[] = []
  for (const text of ['first', 'second']) {
    ids.push((await stream.recover()).recovery.id)
    stream.append([text])
  }
  const input = encodeProof(await stream.proof(stream.end - 1, stream.end))
  const { stderr } = spawnSync(program, [...args, stream.stream, ids.join()], { cwd: FOLDER, input, encoding: 'utf8' })

  expect(stderr).to.match(/^valid: 1 with data/)
}

describe('the test vectors of proofs', () => {
  const vectors = JSON.parse(readFileSync(VECTORS_FILE, 'utf8')) as ProofVector[]
  const expectAnswers = (answers: readonly unknown[]): void => {
    expect(vectors.map(({ name }, index) => [name, answers[index]]))
      .to.deep.equal(vectors.map(({ name, expected }) => [name, expected]))
  }

  it("get their answers from Catenary's verifier", async () => {
    expectAnswers(await Promise.all(vectors.map(answerTo)))
  })

  it('get them from the programs in Python, which say what a proof lacks', async function () {
    const python = pythonWith(this, 'cryptography')

    expectAnswers(vectors.map(vector => answerOf(vector, python, '-B', vector.has == null ? 'verify.py' : 'audit.py')))
    await expectSummaries(python, '-B', 'verify.py')
    await expectJoinedIds(python, '-B', 'verify.py')
  })

  it('get them from the command in Go, which says what a proof lacks', async function () {
    needs(this, 'Go')
    const folder = await mkdtemp(join(tmpdir(), 'catenary-verify-'))
    try {
      const program = join(folder, 'verify.exe')
      await run('go', 'build', '-C', GO_MODULE, '-o', program, './cmd/catenary-verify')
      expectAnswers(vectors.map(vector => answerOf(vector, program, vector.has == null ? 'proof' : 'audit')))
      await expectSummaries(program, 'proof')
      await expectJoinedIds(program, 'proof')
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})

describe('the proofs that Kafka clients get', () => {
  let cluster: LocalCluster
  let operator: Client
  let port: number
  let kafka: RawClient

  const create = async (name: string, settings?: StreamSettings): Promise<Stream> =>
    await operator.createStream(`open.${name}`, { content: 'records', ...settings })
  const describeAll = async (...names: string[]) =>
    (await kafka.ask('DescribeConfigs', 4, {
      resources: names.map(resourceName => ({ resourceType: RESOURCE.topic, resourceName }))
    })).results!
  /** Returns the verified value, or the error code. */
  const proven = async ({ name, id }: Stream, offset: number, partition = 0): Promise<string | number> => {
    const [{ errorCode, configs }] = await describeAll(`${name}-${partition}@${offset}`) as [
      Awaited<ReturnType<typeof describeAll>>[number]
    ]
    if (errorCode !== KAFKA.none) {
      return errorCode!
    }
    const file = configs!.toSorted((a, b) => a.name! < b.name! ? -1 : 1).map(({ value }) => value).join('')
    const { records: blocks } = await verifyProofFile(file, verifySignature, { stream: id })
    expect(blocks.map(({ height }) => height)).to.deep.equal([offset])

    return toText(decodeRecord(blocks[0]!.data).value!)
  }

  before(async () => {
    ;[port] = await freePorts(1) as [number]
    cluster = await LocalCluster.start(1, { kafkaPorts: [port], closed: true })
    operator = await cluster.operator()
    await operator.access.grant({ subject: ANONYMOUS, rights: ['append'], streams: '*' })
    await operator.access.grant({ subject: ANONYMOUS, rights: ['read'], streams: 'open.*' })
    kafka = await RawClient.connect(port)
    await kafka.ask('ApiVersions', 0, {}) // a connection without a request is closed soon
  })
  after(async () => {
    kafka.close()
    await cluster.stop()
  })

  it('need the permission to read, and a request of their own', async () => {
    const [secret, parted] = [
      await operator.createStream('secret', { content: 'bytes' }),
      await create('parted', { partitions: 2 })
    ]
    await secret.append('hidden')
    await parted.partitions[1]!.append({ value: 'second' })

    expect([await proven(secret, 0), await proven(parted, 0, 1), await proven(parted, 0, 2)])
      .to.deep.equal([KAFKA.topicAuthorizationFailed, 'second', KAFKA.unknownTopicOrPartition])
    expect((await describeAll('open.parted', 'open.parted-1@0', 'open.parted-1@1')).map(({ errorCode }) => errorCode))
      .to.deep.equal([KAFKA.none, KAFKA.none, KAFKA.invalidRequest])
  })

  it('exist for survivors, but not for records that are compacted, erased, deleted or unwritten', async () => {
    const [table, log] = [await create('table', { compact: true }), await create('log')]
    for (const value of ['zero', 'one', 'two']) {
      await table.append({ key: value === 'zero' ? 'first' : 'other', value })
      await log.append({ value })
    }
    await table.compact()
    await log.erase([1], { delayMs: 0 })
    await log.erasures.gone()

    const { resourceNotFound: none, offsetOutOfRange: outside } = KAFKA
    expect([await proven(table, 1), await proven(table, 2)]).to.deep.equal([none, 'two'])
    expect(await Promise.all([1, 2, 3, 1_000].map(async offset => await proven(log, offset))))
      .to.deep.equal([none, 'two', none, outside])
    await log.trim({ before: 'end' })
    expect(await proven(log, 2)).to.equal(outside)
  })

  it('have hundreds of pieces for a value of 8 MiB in a packed segment', async () => {
    const stream = await create('large', { compression: 'zstd', recordBytesMax: LARGE_BLOCK_BYTES_MAX })
    const value = 'x'.repeat(8 * 1024 * 1024)
    const { height } = await stream.append({ value })
    await stream.alter({ compression: 'none' })

    expect(await proven(stream, height) === value).to.equal(true)
  })

  it('are fetched and verified by the example with confluent-kafka', async function () {
    const python = pythonWith(this, 'confluent_kafka', 'cryptography')
    const { name, id } = await create('orders')

    expect(await run(python, '-B', 'kafka_proof.py', `127.0.0.1:${port}`, name, id))
      .to.match(/^\d+ bytes prove offset 0: Record\(key=b'order-7', headers=\[\], value=b'paid 42 EUR', author=None, /)
  })

  it('name the author of a record that the example with confluent-kafka has signed', async function () {
    const python = pythonWith(this, 'confluent_kafka', 'cryptography')
    const stream = await create('signed', { requireSignatures: true })
    const other = await create('copied')
    const keyFile = join(cluster.dir, 'author.key')
    const author = peerIdOf(await makeKey(keyFile))
    const produce = async ({ id }: Stream): Promise<string> =>
      await run(python, '-B', 'kafka_sign.py', `127.0.0.1:${port}`, stream.name, id, keyFile, author)
    const authorIn = async (proven: Stream): Promise<unknown> => {
      const input = encodeProof(await proven.prove({ height: 0 }))
      const { stdout } = spawnSync(python, ['-B', 'verify.py', proven.id], { cwd: FOLDER, input, encoding: 'utf8' })
      return (JSON.parse(stdout) as Array<{ author?: string }>)[0]!.author
    }

    expect(await produce(other)).to.contain('INVALID_RECORD')
    expect(await produce(stream)).to.equal('wrote offset 0\n')
    const [block] = await stream.poll({ authors: [author] })
    await other.append(block!.parts())
    expect([block!.author, await authorIn(stream), await authorIn(other)]).to.deep.equal([author, author, undefined])
  })
})
