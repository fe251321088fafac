/** What a reader of the code relies on, held by tools: they look at the whole checkout. */
import { execFile } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import protobuf from 'protobufjs'
import { loadProto } from '../unchecked-message.js'

const root = join(import.meta.dirname, '../../..')

/** The fields that other writers pack: repeated numbers, booleans and enums. */
function packedFields (within: protobuf.NamespaceBase): string[] {
  return within.nestedArray.filter(({ name }) => name !== 'google').flatMap(item => {
    const fields = item instanceof protobuf.Type ? item.fieldsArray : []

    return [
      ...fields.filter(field =>
        field.resolve().repeated && field.getOption('packed') !== false &&
        (field.resolvedType instanceof protobuf.Enum || field.type in protobuf.types.packed)
      ).map(({ fullName }) => fullName),
      ...item instanceof protobuf.Namespace ? packedFields(item) : []
    ]
  })
}

/** What a command prints if it fails, nothing if it succeeds. */
async function complaints (command: string, ...args: string[]): Promise<string> {
  try {
    await promisify(execFile)(process.execPath, [join(root, command), ...args], {
      cwd: root,
      maxBuffer: 64 * 1024 * 1024
    })

    return ''
  } catch (err) {
    const { stdout, stderr } = err as { stdout: string, stderr: string }

    return `${stdout}${stderr}` || String(err)
  }
}

describe('the code', () => {
  it('is formatted', async () => {
    expect(await complaints('scripts/build/format.js', '--check')).to.equal('')
  })

  it('keeps its rules', async () => {
    expect(await complaints('node_modules/oxlint/bin/oxlint', '-c', 'oxlint.config.js', '--format', 'unix')).to.equal(
      ''
    )
  })

  it("has valid types in the console's page, which runs in browsers", async () => {
    expect(await complaints('node_modules/typescript-7/bin/tsc', '-p', 'src/console-page')).to.equal('')
  })

  it('has no generated codecs in git, where they could differ from the .proto files', async () => {
    const { stdout } = await promisify(execFile)('git', ['ls-files', '*.pb.ts'], { cwd: root })

    expect(stdout).to.equal('')
  })

  it('has no numbers in messages that others pack: the generated codecs reject them', async () => {
    const protos = (await readdir(join(root, 'src'), { recursive: true })).filter(name => name.endsWith('.proto'))
    const found = protos.flatMap(name => packedFields(loadProto(name)))
    const example =
      'syntax = "proto3"; enum E { A = 0; } message M { repeated uint64 heights = 1; repeated E kinds = 2; repeated string names = 3; }'

    expect(protos).to.not.be.empty
    expect(found).to.deep.equal([])
    expect(packedFields(protobuf.parse(example).root)).to.deep.equal(['.M.heights', '.M.kinds'])
  })

  it('has no enums in messages: fields declare their choices instead', async () => {
    const protos = (await readdir(join(root, 'src'), { recursive: true })).filter(name => name.endsWith('.proto'))
    const texts = await Promise.all(protos.map(async name => await readFile(join(root, 'src', name), 'utf8')))

    expect(texts).to.not.be.empty
    expect(texts.filter(text => /^\s*enum\s(?!Limit )/m.test(text))).to.deep.equal([])
  })
})
