/** Turns the samples of a soak into charts and a verdict. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { chart } from './chart.js'
import { FIGURES, judge, seriesOf } from './verdict.js'
import type { Figure, Sample } from './verdict.js'

export const SAMPLES_FILE = 'samples.jsonl'

/** Writes the charts next to the samples, and prints the verdict. Returns true if the run has passed. */
export async function report (folder: string): Promise<boolean> {
  const lines = (await readFile(join(folder, SAMPLES_FILE), 'utf8')).trimEnd().split('\n')
  const samples = lines.map(line => JSON.parse(line) as Sample)
  const findings = judge(samples)
  const { minute, operations, failed, created, subjects } = samples.at(-1)!
  for (const figure of Object.keys(FIGURES) as Figure[]) {
    const series = new Map(Object.keys(subjects).map(subject => [subject, seriesOf(samples, subject, figure)]))
    await writeFile(join(folder, `${figure}.svg`), chart(FIGURES[figure].title, series, value => shown(figure, value)))
  }

  console.table(Object.fromEntries(findings.map(({ subject, figure, floors, growth, grows, smallestLeak }) => [
    `${subject}: ${FIGURES[figure].title}`,
    {
      floors: floors.map(floor => shown(figure, floor)).join(', '),
      'growth*': shown(figure, growth),
      'would fail with a leak of*': grows ? 'GROWS' : shown(figure, smallestLeak)
    }
  ])))
  console.log(`* for each of the ${created} streams and connections that were created. The charts are in ${folder}`)
  const growing = findings.filter(({ grows }) => grows).map(({ subject, figure }) =>
    `${FIGURES[figure].title} of ${subject}`
  )
  const hasPassed = failed === 0 && growing.length === 0
  console.log(
    `${hasPassed ? 'PASSED' : 'FAILED'}: ${operations} operations in ${Math.round(minute)} minutes, ${failed} failed.`,
    growing.length === 0 ? 'Nothing grows' : `These grow: ${growing.join(', ')}`
  )

  return hasPassed
}

function shown (figure: Figure, value: number): string {
  const { unit } = FIGURES[figure]
  const power = unit === 'bytes' ? [2, 1].find(power => Math.abs(value) >= 1024 ** power) ?? 0 : 0
  const name = unit === 'bytes' ? ['B', 'KiB', 'MiB'][power]! : unit

  return `${Number((value / 1024 ** power).toPrecision(3))} ${name}`.trim()
}
