import { expect } from 'chai'
import { ClosedError } from '../../src/base/errors.js'
import { FakeShell } from './support.js'

interface Printed {
  readonly token: string
  readonly time: string
}

describe('catenary read', () => {
  let shell: FakeShell
  let blocks: Printed[]

  beforeEach(async () => {
    shell = new FakeShell()
    await shell.run('stream create orders')
    await shell.run('append orders', 'one\n')
    await shell.run('append orders', 'two\n')
    await shell.run('append orders', 'three\n')
    blocks = (await shell.run('read orders --json')).stdout.trim().split('\n').map(line => JSON.parse(line) as Printed)
  })

  const read = async (options: string): Promise<string> => (await shell.run(`read orders ${options}`)).stdout

  it('begins after a token, at the last few blocks, or at a time as --json prints it', async () => {
    expect(await read(`--after ${blocks[0]!.token}`)).to.equal('two\nthree\n')
    expect(await read('--last 2')).to.equal('two\nthree\n')
    expect(await read(`--from ${blocks[0]!.time}`)).to.equal('one\ntwo\nthree\n')
    expect(await read('--last 2 --from 2')).to.equal('three\n')
  })

  it('fails if it is interrupted, since its output is incomplete, unless it follows the stream', async () => {
    shell.interrupt.abort(new ClosedError('interrupted'))
    expect(await shell.run('read orders')).to.include({ code: 1, stderr: 'catenary: Closed: interrupted\n' })
    expect(await shell.run('follow orders')).to.include({ code: 0, stderr: '' })
  })

  it('reports a position beyond the end, whether the stream is locked or not', async () => {
    for (const place of ['900', '2200-01-01', '7258118400000000']) {
      const open = await shell.run(`read orders --from ${place}`)
      expect(open).to.include({ code: 0, stdout: '' })
      expect(await shell.run('read orders --from end --limit 1')).to.include({ code: 0, stdout: '' }).and.to.have
        .property('stderr').that.contains('--last 1')
      expect(open.stderr).to.match(/orders ends at height 3, and its last record was written at /)
    }
    await shell.run('stream lock orders')
    for (const place of ['900', '2200-01-01']) {
      const locked = await shell.run(`read orders --from ${place}`)
      expect(locked).to.include({ code: 0, stdout: '' })
      expect(locked.stderr).to.match(/orders ends at height 4/)
    }
  })
})
