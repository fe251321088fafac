// Runs as the script `prepare`. In a checkout, it only builds. In the temporary clone from which npm installs a git
// dependency, it runs `prepack` instead, because npm packs that clone without running `prepack`.
import { spawnSync } from 'node:child_process'

/** npm sets this variable while it installs the dependencies of such a clone, and has no public sign of that. */
const isGitDependency = process.env['_PACOTE_NO_PREPARE_'] != null

const { status, error } = spawnSync(`npm run -s ${isGitDependency ? 'prepack' : 'build'}`, {
  shell: true,
  stdio: 'inherit'
})
if (error != null) {
  throw error
}
process.exitCode = status ?? 1
