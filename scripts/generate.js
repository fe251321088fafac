// Generates a `.pb.ts` next to every `.proto` of src/, unless it is up to date. The build runs this first, and git
// ignores the results.
//
//   node scripts/generate.js
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { generateModule } from './protobuf/module.js'

const source = fileURLToPath(new URL('../src/', import.meta.url))
const files = readdirSync(source, { recursive: true }).map(file => join(source, file))
const generatorChangedAt = Math.max(
  changedAt(new URL(import.meta.url)),
  changedAt(new URL('../package-lock.json', import.meta.url))
)

for (const file of files) {
  if (file.endsWith('.proto')) {
    const output = file.replace(/\.proto$/, '.pb.ts')
    if (/options\.proto|message Empty/.test(file + readFileSync(file, 'utf8'))) {
      const code = generateModule(relative(source, file).replaceAll(sep, '/'))
      if (!existsSync(output) || readFileSync(output, 'utf8') !== code) {
        writeFileSync(output, code)
      }
    } else if (changedAt(output) <= Math.max(changedAt(file), generatorChangedAt)) {
      writeFileSync(output, await generated(file))
    }
  } else if (file.endsWith('.pb.ts') && !existsSync(file.replace(/\.pb\.ts$/, '.proto'))) {
    // Otherwise, imports of a removed file would compile here and fail in a fresh clone.
    rmSync(file)
  }
}

function changedAt (file) {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0
}

async function runProtons (proto) {
  const { generate } = await import('protons')
  const folder = mkdtempSync(join(tmpdir(), 'catenary-generated-'))
  try {
    await generate(proto, { output: folder })

    return readFileSync(join(folder, basename(proto, '.proto') + '.ts'), 'utf8')
  } finally {
    rmSync(folder, { recursive: true })
  }
}

async function generated (proto) {
  return withoutStreams(await runProtons(proto))
    // bytes may come from any buffer, a mapped one too: the narrower type would force a copy or a cast on every caller
    .replaceAll('Uint8Array<ArrayBuffer>', 'Uint8Array')
    // what every message begins with: nothing can be written into no bytes, so that all may share them
    .replace(/^import \{ alloc as uint8ArrayAlloc \}.*\n([^]*?\n)\n/m, '$1\nconst NO_BYTES = new Uint8Array(0)\n\n')
    .replaceAll('uint8ArrayAlloc(0)', 'NO_BYTES')
    // the runtime writes a bigint from 2 ** 31 to 2 ** 32 wrong (test/traps/protobuf.test.ts), and a number right
    .replace(/\bw\.uint64\((.*)\)$/gm, '$1 < 0x100000000n ? w.uint64Number(Number($1)) : w.uint64($1)')
}

/** Without the decoders that yield a message field by field: nothing calls them, and they are half of the code. */
function withoutStreams (code) {
  return code
    .replace(
      /^( *)\}, function \* \(reader, length, prefix.*\n[^]*?^\1\}\)$/gm,
      "$1}, () => { throw new Error('No streaming decoder') })"
    )
    .replace(/\n\n( *)export interface \w+ \{\n *field: '\$[^]*?\n\1\}$/gm, '')
    .replace(/\n\n( *)export function stream \([^]*?\n\1\}$/gm, '')
    .replace(', streamMessage', '')
}
