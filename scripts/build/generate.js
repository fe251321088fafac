// Generates a `.pb.ts` next to every `.proto` of src/, and writes those that have changed. The build runs this first,
// and git ignores the results.
//
//   node scripts/build/generate.js
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { generateModule } from './protobuf/module.js'
import { SOURCE } from './protobuf/schema.js'

for (const path of readdirSync(SOURCE, { recursive: true })) {
  const file = join(SOURCE, path)
  if (file.endsWith('.proto')) {
    const output = file.replace(/\.proto$/, '.pb.ts')
    const code = generateModule(path.replaceAll(sep, '/'))
    if (!existsSync(output) || readFileSync(output, 'utf8') !== code) {
      writeFileSync(output, code)
    }
  } else if (file.endsWith('.pb.ts') && !existsSync(file.replace(/\.pb\.ts$/, '.proto'))) {
    // Otherwise, imports of a removed file would compile here and fail in a fresh clone.
    rmSync(file)
  }
}
