import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { FakeShell } from '../cli/support.js'
import { eventually } from '../cluster/eventually.js'
import { snippetsOf } from '../docs/snippets.js'
import { hasSigsum, sigsumOrigin, startSigsum } from '../features/publish/sigsum-witness.js'
import { lacks, needs } from '../needs.js'

const ROOT = join(import.meta.dirname, '../../..')

/** Runs a program that isn't ours. Returns undefined if it isn't installed. */
async function runTool (
  file: string,
  args: readonly string[],
  options: { readonly cwd?: string, readonly env?: NodeJS.ProcessEnv } = {}
): Promise<{ readonly code: number, readonly text: string } | undefined> {
  try {
    const { stdout, stderr } = await promisify(execFile)(file, [...args], options)
    return { code: 0, text: stdout + stderr }
  } catch (err) {
    const { code, stdout, stderr } = err as {
      readonly code: number | string,
      readonly stdout: string,
      readonly stderr: string
    }
    return typeof code === 'number' ? { code, text: stdout + stderr } : undefined
  }
}

describe('a published log, for tools that know nothing of Catenary', () => {
  let shell: FakeShell

  beforeEach(async () => {
    shell = new FakeShell()
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-outside-'))
  })
  afterEach(async () => {
    await rm(shell.cwd, { recursive: true })
  })

  const run = async (line: string, input?: string): Promise<void> => {
    expect(await shell.run(line, input), line).to.include({ code: 0 })
  }
  const lines = (count: number): string => Array.from({ length: count }, (_, index) => `{"order":${index}}\n`).join('')

  for (const content of ['bytes', 'records']) {
    /** Publishes a stream, proves one of its blocks, and returns the guide's commands that verify it. */
    const prove = async (): Promise<string> => {
      await run(`stream create orders --content ${content}`)
      await run('append orders', lines(300))
      await run('publish orders public --origin example.com/orders --once')
      await run('prove orders 270 --log public --out order.json')
      await writeFile(join(shell.cwd, 'log.vkey'), await readFile(join(shell.cwd, 'public/log.vkey')))

      return snippetsOf('docs/reference/proofs.md', 'sh').find(code => code.includes('spicy-litetlog -verify'))!
    }

    it(`has ${content} whose entries the commands in the guide compute (where OpenSSL is installed)`, async function () {
      needs(this, 'a Unix shell')
      needs(this, 'OpenSSL')
      const commands = (await prove()).replace(/^spicy-litetlog .*/m, '')

      expect(await runTool('sh', ['-ec', commands], { cwd: shell.cwd })).to.deep.equal({ code: 0, text: '' })
      // a bundle has 256 entries, each of which is a length of 2 bytes and a hash
      const bundle = await readFile(join(shell.cwd, 'public/tile/entries/001.p/44'))
      const start = (270 - 256) * 34 + 2
      expect(await readFile(join(shell.cwd, 'order.hash'))).to.deep.equal(bundle.subarray(start, start + 32))
    })

    it(`has ${content} that the commands in the guide save whole, even if the proof hides their beginning (where OpenSSL is installed)`, async function () {
      needs(this, 'a Unix shell')
      needs(this, 'OpenSSL')
      const commands = (await prove()).replace(/^spicy-litetlog .*/m, '')
      const file = join(shell.cwd, 'order.json.tlog-proof')
      const longer = (await readFile(file, 'utf8')).replace(
        /(?<=^extra ).*/m,
        extra => Buffer.concat([Buffer.from(extra, 'base64'), Buffer.from('{"order":2')]).toString('base64')
      )
      await writeFile(file, longer)
      await writeFile(join(shell.cwd, 'order.json'), '70}')

      expect(await runTool('sh', ['-ec', commands], { cwd: shell.cwd })).to.deep.equal({ code: 0, text: '' })
      const prefix = content === 'records' ? '\0\0\0' : ''
      expect(await readFile(join(shell.cwd, 'order.record'), 'utf8')).to.equal(`${prefix}{"order":270}`)
    })

    it(`has ${content} that the commands in the guide verify, unless one character is changed (where spicy-litetlog is installed)`, async function () {
      if (await runTool('spicy-litetlog', ['-h']) == null) {
        lacks(this, 'spicy-litetlog')
      }
      const commands = await prove()

      expect(await readFile(join(shell.cwd, 'order.json'), 'utf8')).to.equal('{"order":270}')
      expect(await runTool('sh', ['-ec', commands], { cwd: shell.cwd })).to.include({ code: 0 })
      await writeFile(join(shell.cwd, 'order.json'), '{"order":271}')
      expect(await runTool('sh', ['-ec', commands], { cwd: shell.cwd })).to.include({ code: 1 }).and.to.have.property(
        'text'
      ).that.contains('invalid transparency proof')
    })
  }

  it("has the roots that Go's checksum database computes, unless one byte is changed (where Go and golang.org/x/mod are installed)", async function () {
    this.timeout(300_000) // Go may have to compile its standard library first
    const env = { GOPATH: '/usr/share/gocode', ...process.env, GO111MODULE: 'off', GOPROXY: 'off', GOFLAGS: '' }
    if ((await runTool('go', ['list', 'golang.org/x/mod/sumdb/tlog'], { env }))?.code !== 0) {
      lacks(this, 'Go with golang.org/x/mod')
    }
    const program = join(shell.cwd, 'verify-log')
    expect(await runTool('go', ['build', '-o', program, join(ROOT, 'test/features/publish/go/verify-log.go')], { env }))
      .to.deep
      .equal({ code: 0, text: '' })
    await run('stream create orders')
    await run('append orders', lines(300))
    await run('publish orders public --origin example.com/orders --once')
    const log = join(shell.cwd, 'public')
    const older = join(shell.cwd, 'older')
    await writeFile(older, await readFile(join(log, 'checkpoint')))
    await run('append orders', lines(500))
    await run('publish orders public --origin example.com/orders --once')
    const args = [(await readFile(join(log, 'log.vkey'), 'utf8')).trim(), log, older]

    expect(await runTool(program, args)).to.deep.equal({
      code: 0,
      text: 'verified 300 entries\nverified 800 entries\n'
    })
    const bundle = await readFile(join(log, 'tile/entries/001'))
    bundle[100]! ^= 1
    await writeFile(join(log, 'tile/entries/001'), bundle)
    expect(await runTool(program, args)).to.include({ code: 1 }).and.to.have.property('text').that.contains(
      'the root over 300 entries'
    )
  })

  it("is signed by Sigsum's witness while it grows (where sigsum-witness is installed)", async function () {
    if (!hasSigsum()) {
      lacks(this, 'sigsum-witness')
    }
    const file = (name: string): string => join(shell.cwd, name)
    const publish = `publish orders public --once --origin ${await sigsumOrigin(shell.cwd)}`
    await run('stream create orders')
    await run('append orders', lines(3))
    await run(publish)
    const witness = await startSigsum(shell.cwd)
    const { name } = witness
    await writeFile(file('policy'), `${witness.line}\nquorum ${name}\n`)

    try {
      await eventually('the witness signs', async () => (await shell.run(`${publish} --policy policy`)).code === 0)
      for (const count of [300, 5]) {
        await run('append orders', lines(count))
        await run(`${publish} --policy policy`)
      }
      expect((await readFile(file('public/checkpoint'), 'utf8')).split('\n')).to.include('308').and.to.have.property(
        '5'
      ).that.contains(`— ${name} `)
    } finally {
      await witness.stop()
    }
  })
})
