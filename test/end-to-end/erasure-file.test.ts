/** The command line and the example in Python must give the same answers for a file of statements. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidProofError } from '../../src/base/errors.js'
import { encodeErasureFile, readErasureFile, toText, verifyErasureFile } from '../../src/chain/index.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { checkErasures } from '../cluster/auditor.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { pythonWith } from '../python.js'
import type { Client, Stream } from '../../src/api/surface.js'

describe('the verifiers of a file of statements', () => {
  let cluster: VirtualCluster
  let client: Client
  let python: string

  before(async function () {
    python = pythonWith(this, 'cryptography')
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
  })
  after(async () => {
    await cluster?.stop()
  })

  /** Creates a stream with three records in each partition, and erases the first and the last one in partition 0. */
  async function erased (name: string, reference: string, partitions = 1): Promise<Stream> {
    const stream = await client.createStream(name, { content: 'records', segmentBytes: 65_536, partitions })
    for (const partition of stream.partitions) {
      for (const value of ['ada', 'bob', 'ada']) {
        await partition.append({ value })
      }
    }
    await stream.partitions[0]!.erase([0, 2], { delayMs: 0, reference })
    await stream.erasures.gone()

    return stream
  }

  async function statementOf ({ name }: Stream, ...options: string[]): Promise<string> {
    await runCommand(cluster, ['stream', 'erasures', name, '--statement', 'written.json', ...options])

    return await readFile(join(cluster.dir, 'written.json'), 'utf8')
  }

  /** Expects this exit code from both verifiers, and that both print each text. */
  async function expectAnswers ({ id }: Stream, file: string, code: number, ...texts: string[]): Promise<void> {
    await writeFile(join(cluster.dir, 'given.json'), file)
    const own = await runCommand(cluster, ['verify-proof', 'given.json', '--erasures', '--stream', id])
    for (const answer of [{ code: own.code, output: own.stdout + own.stderr }, checkErasures(python, file, id)]) {
      expect(answer.code, answer.output).to.equal(code)
      texts.forEach(text => expect(answer.output).to.contain(text))
    }
  }

  it('accept a reference with characters that JSON escapes', async () => {
    const stream = await erased('letters', 'T-"9"\\/')

    await expectAnswers(stream, await statementOf(stream), 0, 'erasures of letters: done')
  })

  it('reject a file in which a person would read something else than the nodes have signed', async () => {
    const stream = await erased('edited', 'T-9')
    const file = await statementOf(stream)
    await expectAnswers(stream, file, 0)

    for (
      const [from, to] of [
        ['"heights"', '"heights": "1", "heights"'],
        ['"heights"', '"more heights": "1", "heights"'],
        ['"0, 2"', '"0-1-0, 2"'],
        ['"statedAt": "2', '"statedAt": "1'],
        ['"erasures"', '"heights": "1", "erasures"'],
        ['"streams"', '"reference": "T-10", "streams"'],
        ['"name": "edited"', '"name": "other"'],
        [`"stream": "${stream.id}"`, `"stream": "${cluster.file.cluster}"`]
      ] as const
    ) {
      expect(file).to.contain(from)
      await expectAnswers(stream, file.replace(from, to), 1, 'nvalid')
    }
  })

  it('reject a file without a partition whose erasure is unfinished, whatever takes its place', async () => {
    const stream = await erased('parted', 'T-9', 3)
    await stream.partitions[1]!.erase([0], { reference: 'T-9' })
    const file = await statementOf(stream)
    const [finished] = await readErasureFile(Buffer.from(file), verifySignature)
    const { erasures } = stream.partitions[2]!
    const empty = await erasures.evidence(await erasures.report())

    await expectAnswers(stream, file, 1, 'erasures of parted: in progress')
    for (const evidence of [[finished!], [finished!, finished!], [finished!, empty]]) {
      await expectAnswers(stream, toText(encodeErasureFile(evidence)), 1, 'it lacks 1 of the partitions')
    }
  })

  it("reject a file with any item that the stream's id doesn't vouch for, as the library does", async () => {
    const stream = await erased('mixed', 'T-9', 2)
    const later = stream.partitions[1]!
    await later.erase([0], { delayMs: 0, reference: 'T-9' })
    await stream.erasures.gone()
    const own = await readErasureFile(Buffer.from(await statementOf(stream)), verifySignature)
    const foreign = await readErasureFile(
      Buffer.from(await statementOf(await erased('foreign', 'T-9'))),
      verifySignature
    )
    // Without a genesis, anyone can sign an item that has the partition's id.
    const unbound = own.map(evidence => ({ ...evidence, genesisBytes: new Uint8Array(), seals: [] }))
    await expectAnswers(stream, toText(encodeErasureFile(own)), 0)

    for (
      const [expected, evidence] of [
        [stream, [...own, ...foreign]],
        [stream, foreign],
        [stream, unbound],
        [later, own]
      ] as const
    ) {
      const file = encodeErasureFile(evidence)
      await expectAnswers(expected, toText(file), 1, 'nvalid')
      expect(await verifyErasureFile(file, verifySignature, { stream: expected.id }).catch((err: unknown) => err))
        .to.be.instanceOf(InvalidProofError)
    }
  })

  it("reject a record's proof in the place of the statements, and the reverse", async () => {
    const stream = await erased('swapped', 'T-9')
    await expectAnswers(stream, (await runCommand(cluster, ['prove', 'swapped', '1'])).stdout, 1, 'nvalid')
    await statementOf(stream)

    expect((await runCommand(cluster, ['verify-proof', 'written.json', '--stream', stream.id])).code).to.equal(1)
  })

  it('count an added partition, and only those with the reference', async () => {
    const stream = await erased('grown', 'T-9')
    await stream.alter({ partitions: 2 })
    const added = (await client.openStream('grown')).partitions[1]!
    await added.erase([(await added.append({ value: 'bob' })).height], { reference: 'T-10' })
    const [finished] = await readErasureFile(Buffer.from(await statementOf(stream)), verifySignature)

    await expectAnswers(stream, toText(encodeErasureFile([finished!])), 1, 'it lacks 1 of the partitions')
    await expectAnswers(stream, await statementOf(stream, '--reference', 'T-9'), 0, 'erasure T-9 of grown: done')
  })

  it('get no file for one partition if another has erasures too', async () => {
    const stream = await erased('single', 'T-9', 2)
    await stream.partitions[1]!.erase([0])
    const { code, stderr } = await runCommand(cluster, ['stream', 'erasures', 'single/0', '--statement', 'one.json'])

    expect(code).to.equal(1)
    expect(stderr).to.contain('no statement was written, because other partitions have such erasures too')
  })
})
