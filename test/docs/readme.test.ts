import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { compile } from '../compiler.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { outputOf, snippetsOf } from './snippets.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
/** within the package, so that they find `catenary` by its own name, as a user's files do */
const FOLDER = fileURLToPath(new URL('readme-example/', import.meta.url))

describe('the examples in the documents', () => {
  let cluster: LocalCluster

  before(async () => {
    await mkdir(FOLDER, { recursive: true })
    cluster = await LocalCluster.start(3)
  })
  after(async () => {
    await cluster.stop()
    await rm(FOLDER, { recursive: true })
  })

  it('run as pasted from the README, any number of times', async () => {
    const file = join(FOLDER, 'orders.mjs')
    await writeFile(file, snippetsOf('README.md', 'js')[0]!)

    expect(await outputOf(cluster, [file])).to.deep.equal(['appended block 0', 'billed 500520'])
    expect(await outputOf(cluster, [file])).to.deep.equal(['appended block 1001', 'billed 500520'])
  })

  it('print what docs/learn/tutorial.md shows, step by step', async function () {
    this.timeout(120_000)
    const printed: string[] = []
    for (const [index, program] of snippetsOf('docs/learn/tutorial.md', 'js').entries()) {
      const file = join(FOLDER, `step-${index + 1}.mjs`)
      await writeFile(file, program)
      printed.push(`${(await outputOf(cluster, [file])).join('\n')}\n`)
    }

    expect(printed).to.have.length(6).and.deep.equal(snippetsOf('docs/learn/tutorial.md', 'text'))
  })

  for (const page of ['docs/learn/tables.md', 'docs/learn/event-sourcing.md']) {
    it(`print what ${page} shows`, async () => {
      const file = join(FOLDER, 'page.mjs')
      await writeFile(file, snippetsOf(page, 'js')[0]!)

      expect(`${(await outputOf(cluster, [file])).join('\n')}\n`).to.equal(snippetsOf(page, 'text')[0])
    })
  }

  it('compile and run as pasted from docs/reference/library.md', async () => {
    const file = join(FOLDER, 'example.ts')
    await writeFile(file, snippetsOf('docs/reference/library.md', 'ts')[0]!)
    expect(await compile(file)).to.equal('')
    const lines = await outputOf(cluster, [file.replace(/ts$/, 'js')])
    await using client = await cluster.connect()
    const [first] = await (await client.openStream('sales')).poll({ limit: 1 })

    expect(lines).to.deep.equal([
      `block 0 is ${first!.token}`,
      '0 order 1',
      '1 order 2',
      '2 order 3',
      '10 and 989 blocks, order 1, 11 blocks',
      'verified 1000 blocks in 1 segment(s)'
    ])
  })
})

describe('the README', () => {
  it('has at most 180 lines, and names only scripts that exist', async () => {
    const readme = await readFile(join(ROOT, 'README.md'), 'utf8')
    const { scripts } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as {
      scripts: Record<string, string>
    }
    const named = [...readme.matchAll(/npm run (?:-s )?([a-z:]+)/g)].map(([, name]) => name)

    expect(readme.split('\n')).to.have.length.at.most(180)
    expect(named).to.not.be.empty
    expect(Object.keys(scripts)).to.include.members(named)
  })
})
