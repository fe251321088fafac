// Generates a `.pb.ts` next to every `.proto` of src/, and `base/version.ts` from package.json, and writes those that
// have changed. The build runs this first, and git ignores the results.
//
//   node scripts/build/generate.js
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { generateModule } from './protobuf/module.js'
import { SOURCE } from './protobuf/schema.js'

for (const path of readdirSync(SOURCE, { recursive: true })) {
  const file = join(SOURCE, path)
  if (file.endsWith('.proto')) {
    update(file.replace(/\.proto$/, '.pb.ts'), generateModule(path.replaceAll(sep, '/')))
  } else if (file.endsWith('.pb.ts') && !existsSync(file.replace(/\.pb\.ts$/, '.proto'))) {
    // Otherwise, imports of a removed file would compile here and fail in a fresh clone.
    rmSync(file)
  }
}

const { version } = JSON.parse(readFileSync(join(SOURCE, '../package.json'), 'utf8'))
update(
  join(SOURCE, 'base/version.ts'),
  `// Generated from package.json by the build. Don't edit it.\nexport const VERSION: string = '${version}'\n`
)

function update (file, code) {
  if (!existsSync(file) || readFileSync(file, 'utf8') !== code) {
    writeFileSync(file, code)
  }
}
