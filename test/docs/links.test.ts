import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'chai'

const ROOT = join(import.meta.dirname, '../../..')

const withoutCode = (name: string): string =>
  readFileSync(join(ROOT, name), 'utf8').replaceAll(/^( *)```[^]*?^ *```/gm, '')

/** Returns the fragments that lead to a part of a page, as GitHub derives them from its headings. */
function anchorsOf (page: string): string[] {
  return [...withoutCode(page).matchAll(/^#+ (.*)$|<a id="([^"]+)">/gm)].map(([, heading, id]) =>
    id ?? heading!.toLowerCase().replaceAll(/[^\w -]/g, '').replaceAll(' ', '-')
  )
}

/** Returns whether a path, which is relative to the repository and may have a fragment, leads somewhere. */
function exists (target: string): boolean {
  const [file, anchor] = target.split('#') as [string, string?]

  return existsSync(join(ROOT, file)) && (anchor == null || anchorsOf(file).includes(anchor))
}

const tracked = (...patterns: string[]): string[] =>
  execFileSync('git', ['ls-files', ...patterns], { cwd: ROOT, encoding: 'utf8' }).trim().split('\n')

describe('links', () => {
  it('in the documents lead to existing files and headings', () => {
    const links = tracked('*.md').flatMap(page =>
      [...withoutCode(page).replaceAll(/`[^`\n]*`/g, '').matchAll(/\]\((?!\w+:)([^)\s]+)\)/g)].map(([, link]) => ({
        page,
        target: link!.startsWith('#') ? page + link! : join(dirname(page), link!)
      }))
    )

    expect(links).to.have.length.above(100)
    expect(links.filter(({ target }) => !exists(target))).to.deep.equal([])
  })

  it('in alerts and other files of a deployment lead to existing pages and headings', () => {
    const links = tracked('deploy').flatMap(name => withoutCode(name).match(/docs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [])

    expect(links).to.include('docs/operations/runbooks.md#catenarynodedown')
    expect(links.filter(link => !exists(link))).to.deep.equal([])
  })
})
