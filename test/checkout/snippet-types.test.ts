import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { expect } from 'chai'
import { compile } from '../compiler.js'
import { snippetsOf } from '../docs/snippets.js'

const ROOT = join(import.meta.dirname, '../../..')
/** The folder is within the package, so that its files find `catenary` by name, as a user's files do. */
const FOLDER = join(import.meta.dirname, 'snippet-types')

/** The names that the pages' fragments use without defining them, and the module that the console serves to pages. */
const CONTEXT = `
  declare const connect: typeof import('catenary').connect
  declare const log: import('catenary').Client
  declare const orders: import('catenary').Stream
  declare const peers: string[], order: string
  declare const database: any, logger: Console
  declare function amountOf (block: import('catenary').StreamRecord): number
  declare function handle (delivery: import('catenary').Delivery): void
  declare function charge (delivery: import('catenary').Delivery): void
  declare module '*/service.mjs' {
    export const port: number
  }
  declare module '*/answer.mjs'
  declare module '*/deliver.mjs'
  declare module '*/page.mjs'
  declare module '*/server.mjs'
  declare module '*/client.js' {
    export function connect (onInvalid?: (node: string) => void): Promise<import('catenary').Client>
  }
`
/** JavaScript can't pass a type argument to `json()`, so its result is left unchecked. */
const UNTYPED_JSON = `
  export {}
  declare module '../../../src/client/read/stream-record.js' {
    interface StreamRecord<V> { json (): any }
  }
`

async function filesIn (folder: string, extension: string): Promise<string[]> {
  const names = await readdir(join(ROOT, folder), { recursive: true })

  return names.filter(name => name.endsWith(extension)).map(name => join(folder, name))
}

describe('the JavaScript in the documents and examples', () => {
  before(async () => {
    await mkdir(FOLDER, { recursive: true })
  })
  after(async () => {
    await rm(FOLDER, { recursive: true })
  })

  it("agrees with the package's types", async () => {
    const sources = new Map([['context.d.ts', CONTEXT], ['json.d.ts', UNTYPED_JSON]])
    for (const page of ['README.md', ...await filesIn('docs', '.md')]) {
      for (const [index, code] of snippetsOf(page, 'js').entries()) {
        sources.set(`${basename(page)}-${index + 1}.mjs`, code)
      }
    }
    for (const [name, source] of sources) {
      await writeFile(join(FOLDER, name), source)
    }
    const files = [
      ...[...sources.keys()].map(name => join(FOLDER, name)),
      ...(await filesIn('examples', '.js')).map(name => join(ROOT, name))
    ]

    expect([...sources.keys()]).to.include.members(['README.md-1.mjs', 'groups.md-4.mjs', 'kafka.md-1.mjs'])
    expect(await compile(files, '--allowJs', '--checkJs', '--noEmit', '--strict', 'false', '--target', 'esnext'))
      .to.equal('')
  })
})
