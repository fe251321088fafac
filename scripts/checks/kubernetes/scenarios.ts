/** What the check does to the cluster while a client writes. Each scenario begins and ends with three ready pods. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { NODE_ADDRESS, NODE_NAME, OUTSIDE } from './confinement.js'
import {
  evictPod,
  inClientPod,
  installChart,
  listMembers,
  LOCAL_CATENARY,
  NODES,
  OPERATOR_KEY,
  settle,
  upgradeChart
} from './helm-release.js'
import { IMAGE } from './images.js'
import { runProgram } from './run-program.js'
import { waitUntil } from './wait-until.js'

export interface Scenario {
  /** The longest that the writes to a stream may pause. */
  readonly pauseMsMax: number
  /** The pods whose nodes are removed. A removed node exits, and Kubernetes restarts it until its pod is dropped. */
  readonly removes?: readonly string[]
  /** True if the pods get too little time to stop, so that Kubernetes may kill them. */
  readonly mayKill?: boolean
  run(): Promise<void>
}

/** While a majority runs, clients must not have to wait for the DNS cache, which takes up to 30 s. */
const WITH_MAJORITY_MS = 10_000
/** When all pods get new addresses, clients do wait for it. The limit is the deadline of an append. */
const WITHOUT_MAJORITY_MS = 60_000

const PODS = ['catenary-2', 'catenary-1', 'catenary-0']
const ADDED_PODS = ['catenary-4', 'catenary-3']
/** This command prints 20 MB. */
const BULK = 'seq -f %099g 200000'

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'helm-test': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await runProgram('helm test catenary')
    }
  },

  // Nodes map the segments that they read into memory, and release them when they are sealed or removed.
  'seal-segments': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await inClientPod('catenary stream create bulk --segment-size 2MiB --batch-size 64KiB')
      const [followed] = await Promise.all([
        inClientPod('catenary follow bulk --from start --limit 200000 | sha256sum'),
        inClientPod(`${BULK} | catenary append bulk`)
      ])
      assert.equal(followed, await inClientPod(`${BULK} | sha256sum`))
      assert.equal(await inClientPod('catenary read bulk | sha256sum'), followed)
    }
  },

  'delete-pod': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await runProgram('kubectl delete pod catenary-1')
    }
  },

  evict: {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      for (const pod of PODS) {
        await evictPod(pod)
      }
    }
  },

  restart: {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await runProgram('kubectl rollout restart statefulset/catenary')
    }
  },

  upgrade: {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await runProgram(`ctr --namespace k8s.io images tag docker.io/library/${IMAGE} docker.io/library/catenary:next`)
      await upgradeChart('image=catenary:next', 'console.enabled=true', 'extraArgs[0]=--scrub-period=3d')
      await runProgram('kubectl rollout status deploy/catenary-client --timeout 2m')
    }
  },

  // A taint keeps the deleted pod from returning. The upgrade's check can run, because the new values tolerate it.
  'upgrade-while-unready': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await runProgram(`kubectl taint node ${NODE_NAME} full:NoSchedule`)
      await runProgram('kubectl delete pod catenary-0')
      await expectRefusal(/catenary-1 can't reach 1 of the members/, 'tolerations[0].operator=Exists')
      await runProgram(`kubectl taint node ${NODE_NAME} full-`)
    }
  },

  scale: {
    pauseMsMax: WITH_MAJORITY_MS,
    removes: ADDED_PODS,
    run: async () => {
      await upgradeChart('replicas=5')
      await settle()
      assert.deepEqual(await listMembers(), [...PODS, ...ADDED_PODS].map(pod => `${pod} up`).sort())
      await expectRefusal(/catenary-3 would be dropped, but is still a member/, 'replicas=3')

      for (const pod of ADDED_PODS) {
        await inClientPod(`catenary node drain ${pod}`)
        await waitUntil(
          `no segment needs ${pod}`,
          async () => (await inClientPod(`catenary node info ${pod}`)).includes('no segment needs it')
        )
        await inClientPod(`catenary node remove ${pod}`)
      }
      await upgradeChart('replicas=3')
      await runProgram(`kubectl delete pvc ${ADDED_PODS.map(pod => `data-${pod}`).join(' ')}`)
    }
  },

  'change-cells': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      await changeCells(1, '')
      await changeCells(2, '1')
    }
  },

  // An upgrade of a node pool with local disks does this. Only the disruption budget and the hook hold it back.
  'replace-volumes': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      const volumes = async (): Promise<string[]> =>
        (await runProgram('kubectl get pvc -o jsonpath={..volumeName}')).split(' ')
      const before = await volumes()
      for (const pod of PODS) {
        await runProgram(`kubectl delete pvc data-${pod} --wait=false`)
        await evictPod(pod)
      }
      await settle()
      assert.deepEqual((await volumes()).filter(volume => before.includes(volume)), [])
    }
  },

  'enlarge-volumes': {
    pauseMsMax: WITH_MAJORITY_MS,
    run: async () => {
      const podIds = `kubectl get pods ${NODES} -o jsonpath={.items[*].metadata.uid}`
      const before = await runProgram(podIds)
      // The new StatefulSet lacks the annotation of `kubectl rollout restart`, so it replaces pods that have it.
      const wasRestarted = (await runProgram('kubectl get statefulset catenary -o yaml')).includes('/restartedAt')
      await assert.rejects(upgradeChart('storage=40Gi'), /updates to statefulset spec .* are forbidden/)
      for (const pod of PODS) {
        await runProgram(`kubectl patch pvc data-${pod} --patch {"spec":{"resources":{"requests":{"storage":"40Gi"}}}}`)
      }
      await runProgram('kubectl delete statefulset catenary --cascade=orphan')
      await upgradeChart('storage=40Gi')
      await settle()
      assert.equal(await runProgram(podIds) !== before, wasRestarted, 'Whether the pods were replaced')
    }
  },

  'delete-all-pods': {
    pauseMsMax: WITHOUT_MAJORITY_MS,
    mayKill: true,
    run: async () => {
      // The hook would let them stop one at a time.
      await runProgram(`kubectl delete pods ${NODES} --grace-period 1`)
    }
  },

  reinstall: {
    pauseMsMax: WITHOUT_MAJORITY_MS,
    run: async () => {
      const values = await runProgram('helm get values catenary -o yaml')
      await runProgram('helm uninstall catenary')
      await runProgram(`kubectl wait --for delete pods ${NODES} --timeout 5m`)
      await installChart(values)
    }
  },

  'outside-clients': { pauseMsMax: WITH_MAJORITY_MS, run: connectFromOutside }
}

/** Reads the stream of `seal-segments` again, if that scenario has run. */
export async function verifyBulk (): Promise<void> {
  assert.equal(await inClientPod('catenary read bulk | sha256sum'), await inClientPod(`${BULK} | sha256sum`))
}

/** Sets the number of cells, and waits until each pod's directory `cells` has this listing. */
async function changeCells (cells: number, listing: string): Promise<void> {
  await upgradeChart(`cells=${cells}`)
  await settle()
  for (const pod of PODS) {
    await waitUntil(
      `${pod} has ${cells} cells`,
      async () => await runProgram(`kubectl exec ${pod} -- ls /data/node/cells`) === listing
    )
  }
}

/** Expects the chart's hook to refuse an upgrade for this reason, and to leave the StatefulSet unchanged. */
async function expectRefusal (reason: RegExp, ...values: string[]): Promise<void> {
  const generation = 'kubectl get statefulset catenary -o jsonpath={.metadata.generation}'
  const before = await runProgram(generation)
  await assert.rejects(upgradeChart(...values, 'upgradeCheck.waitSeconds=35'), /pre-upgrade hooks failed/)
  assert.match(await runProgram('kubectl logs job/catenary-upgrade-check'), reason)
  assert.equal(await runProgram(generation), before)
}

async function connectFromOutside (): Promise<void> {
  const [certificate, key] = ['/run/kafka.crt', '/run/kafka.key']
  await runProgram(
    'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=catenary ' +
      `-addext subjectAltName=IP:${NODE_ADDRESS} -out ${certificate} -keyout ${key}`
  )
  await runProgram(`kubectl create secret tls catenary-kafka --cert ${certificate} --key ${key}`)
  await upgradeChart(
    'kafka.enabled=true',
    'kafka.secretName=catenary-kafka',
    'external.kafka=true',
    'external.native=true'
  )
  await settle()

  const outside = ['ip', 'netns', 'exec', OUTSIDE]
  const catenary = async (command: string, input?: string): Promise<string> =>
    await runProgram(
      [...outside, ...LOCAL_CATENARY, '--key', OPERATOR_KEY, '--peer', `${NODE_ADDRESS}:30402`, ...command.split(' ')],
      { input }
    )
  await catenary('stream create greetings')
  await catenary('append greetings --ack all', 'hello\n')
  assert.equal(await catenary('read greetings'), 'hello')

  const login = JSON.parse(await catenary('kafka login --until 1h --json')) as { username: string, password: string }
  const seen = await runProgram([
    ...[...outside, process.execPath, join(import.meta.dirname, 'outside-kafka-client.js')],
    ...[`${NODE_ADDRESS}:30900`, certificate, login.username, login.password]
  ])
  assert.deepEqual(JSON.parse(seen), {
    brokers: [30900, 30901, 30902, 30903, 30904, 30905].map(port => `${NODE_ADDRESS}:${port}`),
    values: ['0', '1', '2', '3', '4', '5']
  })
}
