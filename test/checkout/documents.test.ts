/** Checks the layout of `docs/`, and the pages that `npm run reference` generates. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { STREAM_OPTIONS } from '../../src/client/read/read-options.js'
import { APPEND_OPTIONS, resolveWriterOptions } from '../../src/client/write/write-options.js'
import { BATCH_OPTIONS, CONSUME_OPTIONS, GROUP_OPTIONS } from '../../src/features/groups/client/group-options.js'
import { PIPE_OPTIONS } from '../../src/features/pipelines/client/pipeline.js'

const ROOT = join(import.meta.dirname, '../../..')
/** One folder for each kind of reader. The decisions are for the readers of `internals/`. */
const FOLDERS = ['decisions', 'internals', 'learn', 'operations', 'reference']

const pages = execFileSync('git', ['ls-files', 'docs/*.md'], { cwd: ROOT, encoding: 'utf8' }).trim().split('\n')

function optionsPage (): string {
  const folder = mkdtempSync(join(tmpdir(), 'catenary-options-'))
  try {
    const args = ['node_modules/typedoc/bin/typedoc', '--options', 'typedoc.options.json', '--out', folder]
    execFileSync(process.execPath, args, { cwd: ROOT })

    return readFileSync(join(folder, 'options.md'), 'utf8')
  } finally {
    rmSync(folder, { recursive: true })
  }
}

describe('docs/', () => {
  let options: string

  before(() => {
    options = optionsPage()
  })

  it('has at most eight pages of its own, and all others in the folder for their readers', () => {
    const paths = pages.map(page => page.split('/').slice(1))

    expect(paths.filter(path => path.length === 1)).to.have.length.within(1, 8)
    expect([...new Set(paths.filter(path => path.length > 1).map(([folder]) => folder))]).to.have.members(FOLDERS)
  })

  it('has no generated page in the repository', () => {
    expect(pages.filter(page => /\/(commands|options)\.md$/.test(page))).to.deep.equal([])
  })

  const sections: Readonly<Record<string, object>> = {
    AppendOptions: APPEND_OPTIONS.of({}),
    ConsumeBatchOptions: BATCH_OPTIONS.of({}),
    ConsumeOptions: CONSUME_OPTIONS.of({}),
    GroupOptions: GROUP_OPTIONS.of({}),
    PipeOptions: PIPE_OPTIONS.of({ name: 'any' }),
    StreamOptions: STREAM_OPTIONS.of({}),
    WriterOptions: resolveWriterOptions({})
  }
  for (const [section, checked] of Object.entries(sections)) {
    it(`lists all ${section} in the generated page of options`, () => {
      const text = options.split(/^## /m).find(part => part.startsWith(`${section}\n`))
      expect([...text?.matchAll(/<\/a> (?:~~)?`(\w+)\??`/g) ?? []].map(([, name]) => name)).to.include.members(
        Object.keys(checked)
      )
    })
  }
})

describe('docs/known-issues.md', () => {
  it('names the promise that each issue weakens', () => {
    const issues = readFileSync(join(ROOT, 'docs/known-issues.md'), 'utf8').split(/^## /m).slice(1)
    const namesPromise = /^.*\n\nThis weakens the promise \[[\w ]+\]\(guarantees\.md#[a-z-]+\)\./

    expect(issues.filter(issue => !namesPromise.test(issue))).to.deep.equal([])
  })
})
