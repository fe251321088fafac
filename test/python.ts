import { spawnSync } from 'node:child_process'
import { lacks } from './needs.js'

const PACKAGES = {
  confluent_kafka: 'confluent-kafka for Python',
  cryptography: 'cryptography for Python',
  psycopg: 'psycopg for Python'
} as const
/** Debian's packages are only installed for its own Python, which may not be the first one in the PATH. */
const PYTHONS = ['/usr/bin/python3', 'python3']

/** Returns a Python that has these modules. Without one, it skips the current test. */
export function pythonWith (running: Mocha.Context, ...modules: Array<keyof typeof PACKAGES>): string {
  let pythons = PYTHONS
  for (const name of modules) {
    pythons = pythons.filter(python => spawnSync(python, ['-c', `import ${name}`]).status === 0)
    if (pythons.length === 0) {
      lacks(running, PACKAGES[name])
    }
  }

  return pythons[0]!
}
