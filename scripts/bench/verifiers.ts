/**
 * `npm run bench:verifiers`: compares the CPU time in which the verifiers in Python and Go audit one range, and print
 * its records. Needs Go, bash, and a `python3` with the package `cryptography`.
 */
import { ok, strictEqual } from 'node:assert'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import { runCommand } from '../../test/cluster/run-command.js'
import { scriptArguments } from '../script-arguments.js'

const CHECKOUT = join(import.meta.dirname, '../../..')
/** the last commit before the packages for Python and Go */
const BASELINE = 'c7e64675c'
const ACTIONS = ['login', 'logout', 'invoice.paid', 'address.changed']

const { records, runs } = scriptArguments('Compares the verifiers in Python and Go.', cli =>
  cli
    .option('records', {
      ...numberOption({ min: 1_000, max: 500_000, whole: true }, 'Records in the range'),
      default: 100_000
    })
    .option('runs', { ...numberOption({ min: 1, max: 20, whole: true }, 'Runs of each verifier'), default: 3 }))

/** Writes audit events with a key, two headers and about 160 bytes of JSON. Saves their proofs, and returns the id. */
async function saveRange (cluster: LocalCluster): Promise<string> {
  const stream = await (await cluster.operator()).createStream('audit')
  const writer = stream.writer()
  for (let number = 0; number < records; number++) {
    const [key, actor, action] = [`customer-${number % 1_000}`, `user-${number % 97}`, ACTIONS[number % 4]!]
    const details = { invoice: number, amount: number % 9_973 / 100, currency: 'EUR', agent: 'Firefox on Linux' }
    const value = JSON.stringify({ action, actor, address: `192.0.2.${number % 256}`, details })
    if (!writer.write({ key, headers: { actor, action }, value })) {
      await writer.drained()
    }
  }
  await writer.close()
  const { code, stdout, stderr } = await runCommand(cluster, ['prove', 'audit', '--from', 'start'])
  strictEqual(code, 0, stderr)
  await writeFile(join(cluster.dir, 'audit.proofs'), stdout)

  return stream.id
}

/** Returns the commands of the verifiers by their names, the baseline first. */
async function prepareVerifiers (folder: string): Promise<Record<string, string[]>> {
  await mkdir(folder)
  for (const name of ['audit.py', 'verify.py']) {
    const text = execFileSync('git', ['show', `${BASELINE}:examples/verify/${name}`], { cwd: CHECKOUT })
    await writeFile(join(folder, name), text)
  }
  const program = join(folder, 'catenary-verify')
  execFileSync('go', ['build', '-C', join(CHECKOUT, 'clients/go'), '-o', program, './cmd/catenary-verify'])

  return {
    [`audit.py of ${BASELINE}`]: ['python3', '-B', join(folder, 'audit.py')],
    'audit.py': ['python3', '-B', join(CHECKOUT, 'examples/verify/audit.py')],
    'catenary-verify in Go': [program, 'audit']
  }
}

/** Returns the user and system time of a whole process, with all its threads. */
function cpuSecondsOf (command: readonly string[], id: string, cwd: string): number {
  const script = '"$@" < audit.proofs > /dev/null; times'
  const args = ['--norc', '-c', script, 'bash', ...command, id, '--has', id]
  // Without a buffer, the baseline would make a system call for each record.
  const env = { ...process.env, LC_ALL: 'C', PYTHONUNBUFFERED: '' }
  const { stdout, stderr } = spawnSync('bash', args, { cwd, env, encoding: 'utf8' })
  ok(stderr.includes(`, ${records} with data`), stderr)
  const times = stdout.split('\n')[1]!.matchAll(/(\d+)m([\d.]+)s/g)

  return times.reduce((sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds), 0)
}

const cluster = await LocalCluster.start(1)
try {
  const id = await saveRange(cluster)
  await cluster.stopNode(0)
  const verifiers = Object.entries(await prepareVerifiers(join(cluster.dir, 'programs')))
  const rounds = Array.from(
    { length: runs },
    () => verifiers.map(([, command]) => cpuSecondsOf(command, id, cluster.dir))
  )
  const medians = verifiers.map((_, index) => rounds.map(round => round[index]!).sort((a, b) => a - b)[runs >> 1]!)
  for (const [index, [name]] of verifiers.entries()) {
    const rate = Math.round(records / medians[index]!).toLocaleString('en')
    console.log(`${name}: ${rate} records per second of CPU time, ${(medians[0]! / medians[index]!).toFixed(2)} times`)
  }
} finally {
  await cluster.stop()
}
