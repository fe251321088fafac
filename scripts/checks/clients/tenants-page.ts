/** Follows the learning page about tenants, and gives its recipe the CSV file as spreadsheets save it. */
import { strictEqual } from 'node:assert'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { UserProject } from '../../../test/docs/user-project.js'
import { CHECKOUT } from './installed-packages.js'

const withCrlf = (csv: string): string => csv.replaceAll('\n', '\r\n')
const withSemicolons = (csv: string): string => csv.replaceAll(/,(?! )/g, ';').replaceAll('"', '')

const SAVED_CSV: Readonly<Record<string, (csv: string) => string>> = {
  'with a mark and CRLF': csv => `\ufeff${withCrlf(csv)}`,
  'with semicolons': csv => `\ufeff${withCrlf(withSemicolons(csv))}`,
  'with empty rows at its end': csv => withCrlf(`${csv},,,,\n,,,,\n\n`),
  'with seconds': csv => csv.replaceAll(/ \d\d:\d\d/g, '$&:00')
}

export async function followTenantsPage (python: string, passed: (step: string) => void): Promise<void> {
  const project = await UserProject.create({ python })
  try {
    await project.follow('docs/learn/tenants.md')
    passed('the page about tenants')

    const csv = await readFile(join(CHECKOUT, 'examples/tenants/acme.csv'), 'utf8')
    const expected = await project.enter('cat acme.jsonl')
    for (const [form, save] of Object.entries(SAVED_CSV)) {
      await project.save('acme.csv', save(csv))
      strictEqual(await project.enter('rm acme.jsonl && duckdb -bail -f acme.sql && cat acme.jsonl'), expected, form)
    }
    passed("the page's recipe for CSV files")
  } finally {
    await project.remove()
  }
}
