/** `npm run bench:charts`: draws the benchmark's comparisons, and writes the charts next to the file of its results. */
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { scriptArguments } from '../script-arguments.js'
import { chartsOf } from './harness/bar-charts.js'

const { results } = scriptArguments("Draws the benchmark's comparisons as bar charts.", cli =>
  cli.option('results', {
    type: 'string',
    demandOption: true,
    describe: 'a file with the lines that npm run -s bench -- --json has printed'
  }))

for (const [name, chart] of chartsOf(readFileSync(results, 'utf8'))) {
  const file = join(dirname(results), name)
  writeFileSync(file, chart)
  process.stdout.write(`${file}\n`)
}
