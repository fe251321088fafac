/** Files that no cluster writes, but that the owner of the nodes' keys can put together. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  BlockCursor,
  concat,
  encodeProof,
  encodeRecord,
  fillFrame,
  FrameBuilder,
  hashToId,
  idToHash,
  sha256,
  survivorProducerOf,
  toText
} from '../../src/chain/index.js'
import { encodeSurvivor } from '../../src/chain/seals/compacted.js'
import { signer } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { FakeShell } from '../cli/support.js'
import { audit } from '../cluster/auditor.js'
import { pythonWith } from '../python.js'
import type { Frame, Proof } from '../../src/chain/index.js'
import type { Ran } from '../cli/support.js'

const INVENTED = encodeRecord({ value: Buffer.from('invented'), headers: [] })
const NO_TOTALS = { records: 0, bytes: 0, start: 0, deletesEnd: 0, agedBelow: 0, agedSince: 0 }

describe('a forged range', () => {
  let shell: FakeShell
  let stream: SignedStream
  /** the auditor's proof of the last of four records */
  let kept: Proof

  beforeEach(async () => {
    shell = new FakeShell()
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-forged-'))
    stream = new SignedStream(undefined, [signer(4).peerId])
    stream.append(['zero', 'one'])
    stream.append(['two', 'three'])
    kept = await stream.proof(3, 4)
  })
  afterEach(async () => {
    await rm(shell.cwd, { recursive: true })
  })

  const fileOf = (proofs: readonly Proof[]): Uint8Array => concat(proofs.map(encodeProof))

  async function verify (files: string, proofs: readonly Proof[], recovery = ''): Promise<Ran> {
    await writeFile(join(shell.cwd, 'kept'), encodeProof(kept))
    await writeFile(join(shell.cwd, 'range'), fileOf(proofs))

    return await shell.run(`verify-proof ${files} --stream ${stream.stream} ${recovery && `--recovery ${recovery}`}`)
  }

  async function expectUnrelated (proofs: readonly Proof[], recovery?: string): Promise<void> {
    for (const files of ['kept range', 'range kept']) {
      const { code, stdout, stderr } = await verify(files, proofs, recovery)
      expect({ code, stdout }, files).to.deep.equal({ code: 1, stdout: '' })
      expect(stderr).to.contain('may be of different histories')
    }
  }

  /** Adds a record at any height, whose previous hash is that of the last frame unless another one is given. */
  function place (builder: FrameBuilder, data: Uint8Array, height: number, prevHash?: Uint8Array): Frame {
    const { timestamp, lastHash } = stream.frames.at(-1)!
    builder.add(data)
    const frame = builder.finish()
    fillFrame(frame, { height, timestamp, prevHash: prevHash ?? lastHash })
    stream.frames.push(frame)

    return frame
  }

  it("fails if the auditor's hash only follows a proof's range, and a recovery has cut that record off", async () => {
    const beforeCut = await stream.proof(0, 2)
    stream.frames.pop()
    const { recovery: { id, end, resumeAt } } = await stream.recover()
    stream.append(['after the restore'])

    await expectUnrelated([beforeCut, await stream.proof(2, end), await stream.proof(resumeAt, resumeAt + 1)], id)
  })

  it("fails if it ends early, although the auditor's hash follows the range of its last proof", async () => {
    const proofs = [await stream.proof(0, 1), await stream.proof(1, 2)]

    expect((await verify('kept range', proofs)).stderr).to.contain('range lacks the records of kept from height 2 on')
    expect((await verify('range kept', proofs)).stdout).to.contain('same history below height 2\n')
  })

  it("fails if it continues the auditor's hash at a later height, without a recovery", async () => {
    place(new FrameBuilder(), INVENTED, 9)

    await expectUnrelated([await stream.proof(9, 10)])
  })

  it("passes if it begins after the gap of the recovery that ends the auditor's proof", async () => {
    const { recovery: { id, end, resumeAt } } = await stream.recover()
    stream.append(['after the restore'])
    kept = await stream.proof(3, end)

    expect((await verify('kept range', [await stream.proof(resumeAt, resumeAt + 1)], id)).code).to.equal(0)
  })

  it('fails in both verifiers if it skips records that a recovery has kept', async function () {
    const python = pythonWith(this, 'cryptography')
    const [first] = stream.frames as [Frame]
    const beginning = await stream.proof(0, 2)
    const { recovery: { id, resumeAt } } = await stream.recover()
    const { lastHash } = place(new FrameBuilder(), INVENTED, resumeAt, first.lastHash)
    const proofs = [beginning, await stream.proof(resumeAt, resumeAt + 1)]
    const has = [stream.stream, hashToId(lastHash)]

    expect((await verify('range', proofs, id)).stderr).to.contain(`it goes on at height ${resumeAt}`)
    expect(audit(python, toText(fileOf(proofs)), stream.stream, has, '--recovery', id).report)
      .to.deep.equal([`The file is invalid: it goes on at height ${resumeAt}, instead of 2`])
  })

  it("fails in audit.py if it passes the auditor's chain off as that of an invented partition", async function () {
    const python = pythonWith(this, 'cryptography')
    // The genesis decides how the records are decoded, and for which partition their signatures are valid.
    const settings = { name: 'orders/1', partitions: 2, partition: 1, writers: [], readers: [], admins: [] }
    const invented = new SignedStream(undefined, undefined, settings, { of: stream.stream, signers: [0, 1, 2] })
    invented.frames.push(...stream.frames)
    const link = { genesisBytes: stream.genesisBytes, seals: [], signatures: [] }
    const has = [`${stream.stream}.${hashToId(kept.receipt.hash)}`]
    const forged = audit(python, toText(encodeProof(await invented.proof(0, 4, { link }))), stream.stream, has)

    expect(audit(python, toText(encodeProof(await stream.proof(0, 4))), stream.stream, has).code).to.equal(0)
    expect(forged.code).to.equal(1)
    expect(forged.report[0]).to.contain(`lack ${has[0]}`)
  })

  describe('of invented survivors, in a stream that is its own companion,', () => {
    /** They claim the heights 0 to 3, and their blocks follow the auditor's record. */
    let survivors: Proof[]

    beforeEach(async () => {
      const planHash = sha256(INVENTED)
      const { producer } = survivorProducerOf(planHash)
      const heights = [0, 1, 2, 3]
      for (const height of heights) {
        const cursor = new BlockCursor(place(new FrameBuilder(), INVENTED, height))
        stream.frames.pop()
        cursor.next()
        const survivor = encodeSurvivor(idToHash(stream.stream), cursor)
        place(new FrameBuilder({ producer, sequence: height + 1 }), survivor, stream.end)
      }
      const baseHeight = stream.end + 1
      await stream.seal([0, 1, 2], undefined, [], time => ({
        firstKept: { number: 1, id: hashToId(new Uint8Array(planHash.length)), height: baseHeight },
        compacted: {
          companion: stream.stream,
          planHeight: 0,
          planHash,
          manifestHeight: baseHeight,
          manifestHash: planHash,
          time,
          ...NO_TOTALS
        }
      }))
      const compacted = { genesisBytes: stream.genesisBytes, seals: stream.seals }
      survivors = await Promise.all(
        heights.map(async height => await stream.proof(4 + height, 5 + height, { compacted }))
      )
    })

    it('is no chain', async () => {
      for (const files of ['kept range', 'range']) {
        const { code, stdout, stderr } = await verify(files, survivors)
        expect({ code, stdout }, files).to.deep.equal({ code: 1, stdout: '' })
        expect(stderr).to.contain('which is in no chain')
      }
    })

    it("doesn't share the auditor's history, even if it has one proof", async () => {
      await expectUnrelated(survivors.slice(0, 1))
    })
  })
})
