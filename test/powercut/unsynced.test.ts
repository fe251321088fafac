import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { Dice } from '../../scripts/stress/nemesis/dice.js'
import { buildLibrary, UnsyncedFolder, whyNoPowercut } from '../../scripts/stress/powercut/unsynced.js'

const WRITES = fileURLToPath(new URL('writes.js', import.meta.url))
const COMMAND = fileURLToPath(new URL('../../scripts/stress/powercut.js', import.meta.url))
const PAGE_BYTES = 4096
const ROUNDS = 12

async function run (
  args: readonly string[],
  env = process.env
): Promise<{ code: number, stdout: string, stderr: string }> {
  const child = spawn(process.execPath, [COMMAND, ...args], { stdio: ['ignore', 'pipe', 'pipe'], env })
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (text: Buffer) => {
    stdout += text.toString()
  })
  child.stderr.on('data', (text: Buffer) => {
    stderr += text.toString()
  })
  const [code] = await once(child, 'close') as [number]

  return { code, stdout, stderr }
}

describe('a power cut', () => {
  it('takes back some of what was not synced, and nothing else', async () => {
    const why = await whyNoPowercut()
    if (why != null) {
      expect(why).to.match(/compiler|Linux/)
      return
    }

    const top = await mkdtemp(join(await realpath(tmpdir()), 'catenary-test-'))
    const names = new Set<string>()
    const letters = new Set<string>()
    try {
      const library = await buildLibrary(top)
      for (let round = 0; round < ROUNDS; round++) {
        const data = join(top, `data-${round}`)
        await mkdir(data)
        await writeFile(join(data, 'before'), 'before')
        const folder = new UnsyncedFolder(library, data, join(top, 'notes'))
        await folder.begin()
        const [program = '', ...args] = [...folder.command, process.execPath, WRITES, data]
        const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
        await once(child.stdout, 'data')
        child.kill('SIGKILL')
        await once(child, 'close')

        await folder.cut(new Dice(round))
        const left = await readdir(data)
        expect(left).to.include.members(['before', 'file', 'kept'])
        names.add(left.join(' '))
        const bytes = await readFile(join(data, 'file'))
        expect(bytes).to.have.length(8 * PAGE_BYTES)
        const text = Array.from(
          { length: 8 },
          (_, page) => bytes.toString('latin1', page * PAGE_BYTES, (page + 1) * PAGE_BYTES)
        )
        expect(text.every(page => page === page[0]!.repeat(PAGE_BYTES))).to.equal(true)
        expect(text[1]![0]).to.equal('c')
        text.forEach((page, index) => {
          letters.add(index === 1 ? '' : page[0]!)
        })
      }
    } finally {
      await rm(top, { recursive: true, force: true })
    }

    expect([...letters].sort()).to.deep.equal(['', 'a', 'b'])
    expect([...names]).to.include.members(['before file kept removed', 'before file first kept'])
    expect(names.size).to.be.greaterThan(2)
  })

  it('loses nothing that three nodes have acknowledged; without a compiler, the command reports that', async () => {
    const { code, stdout, stderr } = await run(['--cuts', '1', '--seed', '1', '--json'])
    if (await whyNoPowercut() != null) {
      expect(code).to.equal(2)
      expect(stderr).to.match(/no power cuts here: .*(?:compiler|Linux)/)
      return
    }

    expect(code, stdout + stderr).to.equal(0)
    const { cuts, acknowledged, found, pages, wrong } = JSON.parse(stdout) as Record<string, unknown>
    expect({ cuts, wrong }).to.deep.equal({ cuts: 1, wrong: [] })
    expect(acknowledged).to.be.greaterThan(0)
    expect(found).to.be.at.least(acknowledged as number)
    expect(pages).to.be.a('number')
  })

  it('reports that it needs a compiler', async () => {
    const { code, stderr } = await run([], { ...process.env, PATH: '' })
    expect(code).to.equal(2)
    expect(stderr).to.match(/no power cuts here: .*(?:compiler|Linux)/)
  })
})
