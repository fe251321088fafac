/**
 * `npm run bench:sizes -- --of segments|partitions`: shows how the cost of three nodes grows with what they store. At
 * each size, the nodes are started, loaded with appends and left idle, and one of them is restarted. Linux only.
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { orIfMissing } from '../../src/storage/disk/disk.js'
import { scriptArguments } from '../script-arguments.js'
import { GROWTHS } from './sizes/growth.js'
import { measureSize } from './sizes/size-figures.js'
import { sizeCharts, sizeTable } from './sizes/size-report.js'
import { initWithBuild, SizedCluster } from './sizes/sized-cluster.js'
import type { SizeRow } from './sizes/size-report.js'

const THIS_BUILD = resolve(import.meta.dirname, '../../..')

const options = scriptArguments(
  'Measures three nodes at growing sizes, and writes a table and charts.\n\n' +
    'CATENARY_BEFORE: the folder of another build, to be measured on the same data',
  cli =>
    cli
      .option('of', { choices: ['segments', 'partitions'] as const, default: 'segments', describe: 'What grows' })
      .option('sizes', { type: 'string', describe: 'The sizes, such as 0,2000,10000' })
      .option('appends', { ...numberOption({ min: 1, max: 100_000 }, 'Measured appends of each kind'), default: 2_500 })
      .option('idle', { ...numberOption({ min: 1, max: 600 }, 'Seconds of each idle time'), default: 30 })
      .option('data', { type: 'string', describe: 'A folder that keeps the nodes and their figures for another run' })
      .option('out', { type: 'string', default: 'build', describe: 'The folder for the results' })
)
const growth = GROWTHS[options.of]
const sizes = options.sizes?.split(',').map(Number) ?? growth.defaultSizes
const builds = new Map<SizeRow['build'], string>([['now', THIS_BUILD]])
if (process.env['CATENARY_BEFORE'] != null) {
  builds.set('before', resolve(process.env['CATENARY_BEFORE']))
}

/** Checks and records the next size of the stopped cluster in a directory, and adds what needs no running nodes. */
async function growTo (data: string, size: number): Promise<void> {
  const file = join(data, 'size')
  const present = Number(await readFile(file, 'utf8').catch(orIfMissing('-1')))
  if (!Number.isSafeInteger(size) || size < Math.max(0, present)) {
    throw new Error(`The nodes in ${data} can't grow to ${size} ${growth.unit}. Use a larger size, or another folder`)
  }
  if (size > present) {
    await growth.fillStopped?.(data, THIS_BUILD, size)
    await writeFile(file, `${size}`)
  }
}

const folder = options.data ?? await mkdtemp(join(tmpdir(), 'catenary-sizes-'))
const data = resolve(folder, options.of)
const results = join(options.out, `sizes-${options.of}`)
const rowsFile = join(data, 'rows.json')
const earlierRows = JSON.parse(await readFile(rowsFile, 'utf8').catch(orIfMissing('[]'))) as SizeRow[]
const rows = earlierRows.filter(({ size, build }) => !sizes.includes(size) || !builds.has(build))
await mkdir(options.out, { recursive: true })
try {
  await initWithBuild(data, builds.get('before') ?? THIS_BUILD)
  for (const size of sizes) {
    await growTo(data, size)
    for (const [build, path] of builds) {
      const figures = await SizedCluster.use(data, path, async (cluster, client) => {
        await growth.fillRunning?.(client, size)
        console.error(`measuring ${size} ${growth.unit} with ${path}`)

        return await measureSize({ cluster, client, growth, appends: options.appends, idleMs: options.idle * 1000 })
      })
      rows.push({ build, size, ...figures })
      console.log(JSON.stringify(rows.at(-1)))
      await writeFile(rowsFile, JSON.stringify(rows))
      await writeFile(`${results}.md`, sizeTable(growth.unit, rows))
      await writeFile(`${results}.svg`, sizeCharts(growth.unit, rows))
    }
  }
  console.error(`${sizeTable(growth.unit, rows)}\nThe table is in ${results}.md, and the charts are in ${results}.svg`)
} finally {
  if (options.data == null) {
    await rm(folder, { recursive: true })
  }
}
