import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { build } from 'esbuild'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { compile } from '../compiler.js'
import { Postgres } from '../faults/postgres.js'
import { lacks } from '../needs.js'
import { takeLines } from '../node-logs.js'
import { outputOf, snippetsOf, WITHOUT_ADDON } from '../docs/snippets.js'

const FOLDER = join(import.meta.dirname, '../../../examples')

/** The output of each example, as described in its first lines. */
const printed: Readonly<Record<string, readonly string[]>> = {
  'produce-and-consume.js': ['went on at order 11, 990 were left'],
  'compare-and-set.js': ['the balance is 540'],
  'follow.js': ['0: good morning', '1: nothing happened', '2: good night', 'stopped'],
  'partitions.js': ['2000 orders from 5 partitions, 0 out of order'],
  'transactions.js': ['ada: -55 in 10 entries', 'alan: 55 in 10 entries'],
  'proofs.js': ['proven: "the house belongs to Ada" at height 0, signed by 2 of 3', 'changed: rejected'],
  'test-your-program.js': ['ok 1 - counts the orders', '# pass 1', '# fail 0'],
  'raw-libp2p.js': ['0: one', '1: two', '2: three', `refused with 12: Stream b${'a'.repeat(52)} not found`]
}

describe('examples', () => {
  let cluster: LocalCluster
  before(async () => {
    cluster = await LocalCluster.start(3)
  })
  after(async () => {
    await cluster.stop()
  })

  it('are all run here', async () => {
    expect((await readdir(FOLDER)).filter(name => name.endsWith('.js'))).to.have.members(Object.keys(printed))
  })

  it('import only what comes with the package, or what is listed with them', async () => {
    const { dependencies } = JSON.parse(await readFile(join(FOLDER, '../package.json'), 'utf8')) as {
      dependencies: object
    }
    const page = await readFile(join(FOLDER, 'README.md'), 'utf8')
    const installed = [...page.matchAll(/`npm install ([^`]*)`/g)].flatMap(([, names]) => names!.split(' '))
    const files = (await readdir(FOLDER, { recursive: true })).filter(name => name.endsWith('.js'))
    const texts = await Promise.all(files.map(async name => await readFile(join(FOLDER, name), 'utf8')))
    const imported = texts.flatMap(source =>
      [...source.matchAll(/^import .* from '(?!node:)(.*)'$/gm)].map(([, name]) => name!)
    )

    expect(imported).to.include('libp2p')
    expect(
      imported.filter(name =>
        !/^(catenary(\/|$)|\.\/)/.test(name) && !(name in dependencies) && !installed.includes(name)
      )
    ).to.deep.equal([])
  })

  for (const [name, lines] of Object.entries(printed)) {
    it(`${name} prints what its first lines describe`, async () => {
      const output = await outputOf(cluster, ['--test-reporter=tap', join(FOLDER, name)])

      // A test runner also reports durations, and details that depend on its version.
      const found = output.filter(line => name !== 'test-your-program.js' || /^(ok|not ok|# pass|# fail) /.test(line))
      expect(found).to.deep.equal(lines)
      expect(takeLines(), 'a message that broke a protocol').not.to.match(/\/catenary\/\w+\/1 of \w+: /)
    })
  }

  it('include the program of docs/reference/library.md, which compiles and runs as pasted', async () => {
    // It is within the package, so that it finds `catenary` by name, as a user's files do.
    const file = join(import.meta.dirname, 'library-page/example.ts')
    await mkdir(dirname(file), { recursive: true })
    await writeFile(file, snippetsOf('docs/reference/library.md', 'ts')[0]!)
    expect(await compile(file)).to.equal('')
    const lines = await outputOf(cluster, [file.replace(/ts$/, 'js')])
    await rm(dirname(file), { recursive: true })
    await using client = await cluster.connect()
    const [first] = await (await client.openStream('sales')).poll({ limit: 1 })

    expect(lines).to.deep.equal([
      `record 0 is ${first!.token}`,
      '0 order 1',
      '1 order 2',
      '2 order 3',
      '10 and 989 records, order 1, 11 records',
      'verified 1000 records in 1 segment(s)'
    ])
  })

  it('orders/ books each order once, has the bad one as a dead letter, and invoices the others (where PostgreSQL and pg are installed)', async function () {
    const postgres = await Postgres.start()
    if (postgres == null) {
      lacks(this, 'PostgreSQL')
    }
    await postgres.query(await readFile(join(FOLDER, 'orders/schema.sql'), 'utf8'))
    const env = {
      ...process.env,
      ...postgres.env,
      ORDERS: '20',
      CATENARY_PEERS: cluster.file.nodes.flatMap(({ addresses }) => addresses).join()
    }
    const parts = ['shop', 'worker', 'invoices'].map(name =>
      spawn(process.execPath, [...WITHOUT_ADDON, join(FOLDER, 'orders', `${name}.js`)], {
        env,
        stdio: ['ignore', 'ignore', 'pipe']
      })
    )
    const errors = Promise.all(parts.map(async ({ stderr }) => await text(stderr)))
    const client = await cluster.connect()
    const valuesOf = async (name: string): Promise<unknown[]> => {
      const stream = await client.createStream(name, {}, { ifExists: 'open' })
      return (await stream.poll({ fresh: true })).map(block => block.json())
    }
    try {
      await eventually(
        'all orders are handled',
        async () =>
          (await valuesOf('orders.dead')).length > 0 && (await valuesOf('invoices')).length >= 19 &&
          Number(await postgres.query('SELECT count(*) FROM bookings')) >= 19
      )
      expect(await postgres.query('SELECT count(*), sum(price) FROM bookings')).to.equal('19|200')
      expect(await valuesOf('orders.dead')).to.deep.equal([{ id: 10, customer: 'customer 3' }])
      expect(await valuesOf('invoices')).to.deep.equal(
        Array.from({ length: 20 }, (_, index) => index + 1).filter(id => id !== 10).map(id => ({
          order: id,
          customer: `customer ${id % 7}`,
          total: id * 1.2
        }))
      )
    } finally {
      await Promise.all(
        parts.filter(({ exitCode }) => exitCode == null).map(async part => {
          part.kill()
          await once(part, 'exit')
        })
      )
      await client.close()
      await postgres.stop()
    }
    const [shop, worker, invoices] = await errors
    expect({ shop, invoices }).to.deep.equal({ shop: '', invoices: '' })
    expect(worker).to.equal('Error: order 10 has no price\n'.repeat(3))
  })

  it('run as one file without node_modules, bundled as CommonJS or as a module', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-bundled-'))
    try {
      for (const [format, extension] of [['cjs', 'cjs'], ['esm', 'mjs']] as const) {
        const outfile = join(folder, `main.${extension}`)
        await build({
          stdin: {
            contents: `
            import { connect } from 'catenary'
            async function main () {
              const log = await connect({ peers: process.env.CATENARY_PEERS.split(',') })
              const stream = await log.createStream('bundled-${format}')
              console.log((await stream.append('from a bundle')).height)
              await log.close()
            }
            main()`,
            resolveDir: FOLDER
          },
          bundle: true,
          platform: 'node',
          format,
          outfile,
          logLevel: 'silent'
        })
        expect(await outputOf(cluster, [...WITHOUT_ADDON, outfile], folder), format).to.deep.equal(['0'])
      }
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
