// Generates a `.pb.ts` next to every `.proto` of src/.
//
//   node scripts/generate.js [--check]
//
// --check writes nothing, and ends with 1 if a file isn't what would be generated
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { generate } from 'protons'

const source = fileURLToPath(new URL('../src/', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'catenary-generated-'))
const outdated = []
try {
  for (const file of readdirSync(source, { recursive: true }).filter(file => file.endsWith('.proto')).sort()) {
    const proto = join(source, file)
    const made = proto.replace(/\.proto$/, '.pb.ts')
    const code = await generated(proto)
    if (!process.argv.includes('--check')) {
      writeFileSync(made, code)
    } else if (readFileSync(made, 'utf8') !== code) {
      outdated.push(made)
    }
  }
} finally {
  rmSync(folder, { recursive: true })
}
if (outdated.length > 0) {
  console.error(`not what their .proto files say, see npm run generate:\n${outdated.join('\n')}`)
  process.exitCode = 1
}

async function generated (proto) {
  await generate(proto, { output: folder })

  return withoutStreams(readFileSync(join(folder, basename(proto, '.proto') + '.ts'), 'utf8'))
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
