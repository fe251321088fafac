/**
 * `npm run check -- kubernetes`: builds the image, installs the chart on a real Kubernetes with one node, and performs
 * the operations that the documents describe while a client writes. It fails if a block is lost or duplicated, an
 * append fails, writes pause for too long, or a container crashes.
 *
 * It needs root and cgroup v1, but neither Docker nor an image registry. The cluster runs in namespaces and cgroups of
 * its own, and ends with this process.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createCgroups, removeCgroups } from './kubernetes/cgroups.js'
import { buildImages } from './kubernetes/images.js'
import { installTools, missingRequirement } from './kubernetes/requirements.js'
import { SCENARIOS } from './kubernetes/scenarios.js'
import { scriptArguments } from '../script-arguments.js'

const RUN_TIMEOUT_MS = 90 * 60_000
/** This shell script moves itself into the cgroups that its first argument lists, and runs the other arguments. */
const IN_CGROUPS = 'for group in $0; do echo $$ > "$group/cgroup.procs"; done; exec "$@"'

const options = scriptArguments('Operates the chart on Kubernetes while a client writes.', cli =>
  cli
    .option('scenario', {
      type: 'string',
      array: true,
      choices: Object.keys(SCENARIOS),
      default: Object.keys(SCENARIOS),
      defaultDescription: 'all',
      describe: 'A scenario to run; can be repeated'
    })
    .option('cache', {
      type: 'string',
      default: join(homedir(), '.cache/catenary/kubernetes'),
      describe: 'The directory that keeps Kubernetes and the base image between runs'
    }))

const missing = await missingRequirement()
if (missing != null) {
  console.error(`The check can't run: ${missing}`)
  process.exit(2)
}

const cache = resolve(options.cache)
const tools = await installTools(cache)
const folder = await mkdtemp(join(tmpdir(), 'catenary-kubernetes-'))
console.error(`Building the image in ${folder}`)
await buildImages(cache, folder)

if (await runCluster()) {
  await rm(folder, { recursive: true })
} else {
  console.error(`The check has failed. The logs of Kubernetes and of the pods are in ${join(folder, 'log')}`)
  process.exitCode = 1
}

/** Returns whether all scenarios have passed. When the namespaces' first process ends, Linux ends all others. */
async function runCluster (): Promise<boolean> {
  const cgroups = await createCgroups()
  try {
    const cluster = spawn('sh', [
      ...['-ec', IN_CGROUPS, cgroups.join(' ')],
      ...'setpriv --pdeathsig KILL'.split(' '),
      ...'unshare --net --mount --pid --cgroup --uts --ipc --fork --kill-child --mount-proc catatonit --'.split(' '),
      ...[process.execPath, join(import.meta.dirname, 'kubernetes/in-namespaces.js'), folder, ...options.scenario]
    ], {
      env: { PATH: `${tools}:${process.env['PATH']}`, HOME: folder },
      stdio: ['ignore', 'inherit', 'inherit'],
      timeout: RUN_TIMEOUT_MS,
      killSignal: 'SIGKILL'
    })
    for (const signal of ['SIGINT', 'SIGTERM']) {
      process.once(signal, () => cluster.kill('SIGKILL'))
    }
    const [code] = await once(cluster, 'exit') as [number | null]

    return code === 0
  } finally {
    await removeCgroups(cgroups)
  }
}
