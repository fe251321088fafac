// Removes everything that the build has written.
import { rmSync } from 'node:fs'

for (const folder of ['build', 'dist', 'prebuilds']) {
  rmSync(new URL(`../${folder}`, import.meta.url), { recursive: true, force: true })
}
