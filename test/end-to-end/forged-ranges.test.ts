/** Files that no cluster writes, but that the owner of the nodes' keys can put together. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { concat, encodeProof } from '../../src/chain/index.js'
import { signer } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { FakeShell } from '../cli/support.js'
import type { Proof } from '../../src/chain/index.js'
import type { Ran } from '../cli/support.js'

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

  it("fails if the auditor's hash only follows a proof's range, and a recovery has cut that record off", async () => {
    const beforeCut = await stream.proof(0, 2)
    stream.frames.pop()
    const { recovery: { id, end, resumeAt } } = await stream.recover()
    stream.append(['after the restore'])

    await expectUnrelated([beforeCut, await stream.proof(2, end), await stream.proof(resumeAt, resumeAt + 1)], id)
  })

  it("passes if the auditor's hash follows the range of its last proof", async () => {
    expect((await verify('kept range', [await stream.proof(0, 1), await stream.proof(1, 2)])).stdout)
      .to.contain('same history below height 2\n')
  })
})
