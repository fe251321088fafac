// Removes everything that the build has written.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

for (const folder of ['build', 'dist', 'prebuilds']) {
  rmSync(new URL(`../../${folder}`, import.meta.url), { recursive: true, force: true })
}

const source = fileURLToPath(new URL('../../src/', import.meta.url))
for (const file of readdirSync(source, { recursive: true }).filter(file => file.endsWith('.pb.ts'))) {
  rmSync(join(source, file))
}
rmSync(join(source, 'base/version.ts'), { force: true })
