/** The package's types, as projects of several kinds resolve them. */
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import ts from 'typescript'
import { publicTypes, REPORT_FILE } from '../../scripts/build/public-types.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const SOURCE = `
  import { connect } from 'catenary'
  import { Client } from 'catenary/client'
  import { createNode } from 'catenary/node'
  import { verifyProofFile } from 'catenary/chain'
  import { publish } from 'catenary/tlog'
  import { backup } from 'catenary/backup'
  import { openArchive } from 'catenary/archive'

  export async function produce (peers: string[]): Promise<number> {
    const log: Client = await connect({ peers })
    const { height } = await (await log.openStream('orders')).append('typed')
    // @ts-expect-error the types are found, so a height is no text
    const text: string = height
    return text.length
  }
  export { backup, createNode, openArchive, publish, verifyProofFile }
`
const { CommonJS, Node16, NodeNext } = ts.ModuleKind
const { Node10, Node16: ByNode16, NodeNext: ByNodeNext } = ts.ModuleResolutionKind

describe('types of the package', function () {
  this.timeout(120_000)
  let project: string

  before(async () => {
    project = await mkdtemp(join(tmpdir(), 'catenary-project-'))
    await mkdir(join(project, 'node_modules'))
    await symlink(ROOT, join(project, 'node_modules/catenary'))
    await writeFile(join(project, 'main.ts'), SOURCE)
  })
  after(async () => {
    await rm(project, { recursive: true })
  })

  it('are those of the committed report; npm run reference updates it', async () => {
    const report = publicTypes()

    expect(report).to.include('\n    openStream(nameOrId: string').and.not.include('openPartition(')
    expect(report).to.equal(await readFile(REPORT_FILE, 'utf8'))
  })

  for (const [name, options] of Object.entries<ts.CompilerOptions>({
    'a project that resolves like Node.js 10': {
      module: CommonJS,
      moduleResolution: Node10,
      ignoreDeprecations: '6.0'
    },
    'CommonJS of Node.js 16': { module: Node16, moduleResolution: ByNode16 },
    'CommonJS of the newest Node.js': { module: NodeNext, moduleResolution: ByNodeNext }
  })) {
    it(`are found by ${name}`, () => {
      const program = ts.createProgram([join(project, 'main.ts')], {
        ...options,
        target: ts.ScriptTarget.ES2023,
        types: ['node'],
        typeRoots: [join(ROOT, 'node_modules/@types')],
        strict: true,
        skipLibCheck: true,
        noEmit: true
      })

      const problems = ts.getPreEmitDiagnostics(program)
      expect(problems.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, ' '))).to.deep.equal([])

      // valibot is bundled, so users don't have its types
      expect(program.getSourceFiles().filter(({ fileName }) => fileName.includes('/valibot/'))).to.deep.equal([])
    })
  }
})
