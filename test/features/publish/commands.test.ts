import { createHash } from 'node:crypto'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { FakeShell } from '../../cli/support.js'

const sha256 = (...parts: Uint8Array[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest()

describe('the commands for published logs', () => {
  let shell: FakeShell

  beforeEach(async () => {
    shell = new FakeShell()
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-publish-'))
  })
  afterEach(async () => {
    await rm(shell.cwd, { recursive: true })
  })

  for (const content of ['bytes', 'records']) {
    it(`publish a stream of ${content}, and prove a block whose hash follows from its file and the proof`, async () => {
      await shell.run(`stream create orders --content ${content}`)
      await shell.run(
        `append orders ${content === 'records' ? '--key-separator :' : ''}`,
        'a:one\nb:two\nc:three\n'.repeat(100)
      )
      expect(await shell.run('publish orders public --origin example.com/orders --once')).to.include({
        code: 0,
        stderr: 'published 300 entries of orders: its records and seals\n'
      })
      expect(await shell.run('prove orders 256 --log public --out order.txt')).to.include({ code: 0, stdout: '' })

      const data = await readFile(join(shell.cwd, 'order.txt'))
      const proof = await readFile(join(shell.cwd, 'order.txt.tlog-proof'), 'utf8')
      const extra = Buffer.from(/^extra (.*)$/m.exec(proof)![1]!, 'base64')
      const entry = sha256(sha256(extra.subarray(80), data), extra.subarray(0, 80))
      expect(data.toString()).to.equal(content === 'records' ? 'two' : 'b:two')
      expect(entry).to.deep.equal((await readFile(join(shell.cwd, 'public/tile/entries/001.p/44'))).subarray(2, 34))
    })
  }

  it('verify that a log belongs to a stream', async () => {
    await shell.run('stream create orders')
    await shell.run('stream create other')
    await shell.run('append orders', 'one\ntwo\n')
    await shell.run('append other', 'one\ntwo\n')
    await shell.run('publish orders public --origin example.com/orders --once')
    await shell.run('append orders', 'three\n')

    expect(await shell.run('stream verify orders --log public')).to.include({ code: 0 }).and.to.have.property('stdout')
      .that.contains('first 2 entries')
    expect(await shell.run('stream verify other --log public')).to.include({ code: 1 }).and.to.have.property('stderr')
      .that.matches(/InvalidLog/)
    expect(await shell.run('stream verify other --log nowhere')).to.include({ code: 1 }).and.to.have.property('stderr')
      .that.matches(/InvalidLog/)
    expect(await shell.run('prove orders 2 --log public --out order')).to.include({ code: 1 }).and.to.have.property(
      'stderr'
    ).that.matches(/NotPublishedYet/)
    expect(await shell.run('prove orders 1 --log public')).to.include({ code: 2 })
    expect(await shell.run('publish orders public')).to.include({ code: 2 })
  })
})
