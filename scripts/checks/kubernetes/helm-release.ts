/** The operations of docs/operations/kubernetes.md on a release of the chart. */
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { ROOT } from './images.js'
import { runProgram, succeeds } from './run-program.js'
import { waitUntil } from './wait-until.js'

export const CHART = join(ROOT, 'deploy/helm/catenary')
export const NODES = '--selector app.kubernetes.io/name=catenary'
/** The command line of the checkout, for commands outside the cluster. */
export const LOCAL_CATENARY = [process.execPath, join(ROOT, 'dist/src/bin/catenary.js')]
export const OPERATOR_KEY = '/run/catenary-operator.key'

/** Creates the secrets, in a namespace that enforces the strictest Pod Security Standard. */
export async function prepareNamespace (): Promise<void> {
  const operator = await runProgram([...LOCAL_CATENARY, 'key', 'new', OPERATOR_KEY])
  const secret = randomBytes(32).toString('hex')
  await runProgram('kubectl label namespace default pod-security.kubernetes.io/enforce=restricted')
  await runProgram(
    `kubectl create secret generic catenary --from-literal=join-secret=${secret} --from-literal=operator=${operator}`
  )
  await runProgram(`kubectl create secret generic catenary-client --from-file=key=${OPERATOR_KEY}`)
}

/** Installs the chart with these values, in YAML. */
export async function installChart (values: string): Promise<void> {
  await runProgram(['helm', 'install', 'catenary', CHART, '--values', '-'], { input: values })
  await settle()
  await runProgram('kubectl rollout status deploy/catenary-client --timeout 2m')
}

/** Changes values, each given as for `--set`. Doesn't wait for the pods. */
export async function upgradeChart (...values: string[]): Promise<void> {
  await runProgram(['helm', 'upgrade', 'catenary', CHART, '--reuse-values', '--set', values.join(',')])
}

/** Waits until exactly the wanted pods exist, and all of them are current and ready. */
export async function settle (): Promise<void> {
  await waitUntil('all pods are current and ready', async () => {
    const { items: [set, ...pods] } = JSON.parse(await runProgram(`kubectl get statefulset,pods ${NODES} -o json`)) as {
      items: Array<{
        metadata: { generation: number, deletionTimestamp?: string, labels: Record<string, string> },
        spec: { replicas: number },
        status: { observedGeneration: number, updateRevision: string, containerStatuses?: [{ ready: boolean }] }
      }>
    }

    return set!.status.observedGeneration === set!.metadata.generation && pods.length === set!.spec.replicas &&
      pods.every(({ metadata, status }) =>
        metadata.deletionTimestamp == null && status.containerStatuses?.[0].ready === true &&
        metadata.labels['controller-revision-hash'] === set!.status.updateRevision
      )
  })
}

/** Runs a line of the shell in the client pod, and returns its output. */
export async function inClientPod (line: string): Promise<string> {
  return await runProgram(['kubectl', 'exec', 'deploy/catenary-client', '--', 'bash', '-eo', 'pipefail', '-c', line])
}

/** Returns the cluster's members as `NAME up` or `NAME down`, sorted. */
export async function listMembers (): Promise<string[]> {
  const { nodes } = JSON.parse(await inClientPod('catenary node list --json')) as {
    nodes: Array<{ name: string, connected: boolean }>
  }

  return nodes.map(({ name, connected }) => `${name} ${connected ? 'up' : 'down'}`).sort()
}

/** Evicts a pod as `kubectl drain` does: retries while the disruption budget refuses, and waits for its end. */
export async function evictPod (pod: string): Promise<void> {
  const uidOfPod = async (): Promise<string> =>
    await runProgram(`kubectl get pod ${pod} --ignore-not-found -o jsonpath={.metadata.uid}`)
  const uid = await uidOfPod()
  const input = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } })
  const evict = `kubectl create --raw /api/v1/namespaces/default/pods/${pod}/eviction -f -`

  await waitUntil(`${pod} may be evicted`, async () => await succeeds(evict, { input }))
  await waitUntil(`${pod} has ended`, async () => await uidOfPod() !== uid)
}
