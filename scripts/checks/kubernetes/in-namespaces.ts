/**
 * The part of `npm run check -- kubernetes` that runs in new namespaces. Its arguments are a folder and the scenarios.
 */
import { writeFile } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { confine } from './confinement.js'
import { startKubernetes } from './control-plane.js'
import { CrashWatch, KILLED } from './crash-watch.js'
import { installChart, listMembers, prepareNamespace, settle } from './helm-release.js'
import { runProgram } from './run-program.js'
import { SCENARIOS, verifyBulk } from './scenarios.js'
import { Workload } from './workload.js'
import type { Scenario } from './scenarios.js'

/** The default requests of five pods don't fit on two cores. The ids are like those that OpenShift assigns. */
const VALUES = `
cells: 2
external: { portsPerPod: 2 }
client: { enabled: true }
resources: { requests: { cpu: 250m } }
podSecurityContext: { runAsUser: 54321, runAsGroup: 0, fsGroup: 54321 }
`
const MEMBERS = ['catenary-0 up', 'catenary-1 up', 'catenary-2 up']

const [folder, ...names] = process.argv.slice(2) as [string, ...string[]]
const crashWatch = new CrashWatch()
const workload = new Workload()
let failures = 0

await confine(folder)
console.error('Starting Kubernetes')
await startKubernetes(folder)
try {
  crashWatch.start()
  await prepareNamespace()
  await installChart(VALUES)
  await workload.start()
  console.log(`Installed, with Node.js ${await runProgram('kubectl exec catenary-0 -- node --version')}`)

  for (const name of names) {
    failures += await passes(name, SCENARIOS[name]!) ? 0 : 1
  }
  if (names.includes('seal-segments')) {
    await verifyBulk()
  }
  console.log(`${names.length - failures} of ${names.length} scenarios passed`)
} catch (err) {
  console.error(err)
  failures++
}
await writeFile('/var/log/pods.txt', await runProgram('kubectl describe pods'))
process.exit(failures === 0 ? 0 : 1)

/** Runs a scenario, and prints its result. @throws if the cluster is left in a state in which no other can run */
async function passes (name: string, scenario: Scenario): Promise<boolean> {
  const startedAt = new Date()
  await scenario.run()
  await settle()

  const { acknowledged, errors, pauseMs, lost, duplicated } = await workload.report()
  const members = await listMembers()
  const crashes = [...crashWatch.take()].filter(([pod]) => scenario.removes?.includes(pod) !== true)
    .filter(([, how]) => scenario.mayKill !== true || how !== KILLED)
  const problems = [
    ...lost + duplicated > 0 ? ['Blocks were lost or duplicated'] : [],
    ...new Set(errors),
    ...pauseMs > scenario.pauseMsMax ? [`Writes paused for more than ${scenario.pauseMsMax / 1000} s`] : [],
    ...crashes.map(([pod, how]) => `The container of ${pod} ${how}`),
    ...isDeepStrictEqual(members, MEMBERS) ? [] : [`The members are: ${members.join(', ')}`]
  ]

  console.log(
    `${problems.length === 0 ? 'ok    ' : 'FAILED'} ${name.padEnd(21)} ${acknowledged} acknowledged, ` +
      `${errors.length} failed, ${lost} lost, ${duplicated} duplicated, ${crashes.length} crashed, ` +
      `longest pause ${(pauseMs / 1000).toFixed(1)} s`
  )
  if (problems.length > 0) {
    console.log(
      [...problems, `The scenario began at ${startedAt.toISOString()}`].join('\n').replaceAll(/^/gm, '       ')
    )
  }

  return problems.length === 0
}
