// Runs one of the checks that need more than Node.js, or take long. docs/internals/checks.md describes them.
//
//   npm run check -- NAME [ARGUMENT ...]
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))
const COMMANDS = {
  '.js': name => [process.execPath, join(root, `scripts/checks/check-${name}.js`)],
  '.ts': name => [process.execPath, join(root, `dist/scripts/checks/check-${name}.js`)],
  '.sh': name => [join(root, `scripts/checks/check-${name}.sh`)]
}

const checks = new Map(
  readdirSync(join(root, 'scripts/checks')).flatMap(file => {
    const [, name] = /^check-(\w+)\.\w+$/.exec(file) ?? []
    return name == null ? [] : [[name, COMMANDS[extname(file)](name)]]
  })
)
const [name, ...args] = process.argv.slice(2)
if (!checks.has(name)) {
  process.stderr.write(`Name a check: npm run check -- ${[...checks.keys()].join('|')}\n`)
  process.exit(2)
}

// the check gets the terminal's signals too, and needs time to remove what it has started
for (const signal of ['SIGINT', 'SIGHUP']) {
  process.on(signal, () => {})
}
const [command, ...first] = checks.get(name)
const { status, error } = spawnSync(command, [...first, ...args], { cwd: root, stdio: 'inherit' })
if (error != null) {
  throw error
}
process.exitCode = status ?? 1
