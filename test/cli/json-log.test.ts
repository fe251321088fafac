import { execFile } from 'node:child_process'
import { expect } from 'chai'
import { FakeShell } from './support.js'

const parsed = (text: string): Array<Record<string, unknown>> =>
  text.trimEnd().split('\n').map(line => JSON.parse(line) as Record<string, unknown>)

describe('a node that logs JSON', () => {
  it('logs why it does not start, also if the command line is wrong', async () => {
    const shell = new FakeShell()
    for (
      const line of ['node --log-format json --data d --bogus', 'node --data d --log-format=json --log-level much']
    ) {
      const { code, stderr } = await shell.run(line)
      expect(code).to.equal(2)
      expect(parsed(stderr)).to.have.length(1)
      expect(parsed(stderr)[0]).to.include({ level: 'error', part: 'cli' }).and.to.have.property('message').that
        .matches(/^catenary: Usage: /)
    }
  })

  it('logs warnings of Node.js and the error that ends it', async () => {
    const module = new URL('../../src/cli/output/json-log.js', import.meta.url).href
    const program =
      `import { logProcessEvents } from '${module}'; logProcessEvents(process.stderr); process.emitWarning('slow'); setTimeout(() => { Promise.reject(new Error('unexpected')) }, 10)`
    const { code, stderr } = await new Promise<{ readonly code: unknown, readonly stderr: string }>(resolve => {
      execFile(process.execPath, ['--input-type=module', '--eval', program], (err, _stdout, stderr) => {
        resolve({ code: err?.code, stderr })
      })
    })
    const [warning, last] = parsed(stderr)
    expect(code).to.equal(1)
    expect(warning).to.include({ level: 'error', message: 'Warning: slow' })
    expect(last).to.include({ level: 'error' }).and.to.have.property('stack')
    expect(last).to.have.property('message').that.contains('error: unexpected')
  })
})
