/** Starts Kubernetes on the confined machine. Its processes end with the PID namespace. */
import { spawn } from 'node:child_process'
import { openSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NODE_ADDRESS, NODE_NAME } from './confinement.js'
import { IMAGE_ARCHIVES, PAUSE_IMAGE } from './images.js'
import { runProgram, succeeds } from './run-program.js'
import { waitUntil } from './wait-until.js'

const KUBECONFIG = '/etc/kubernetes/super-admin.conf'
const PKI = '/etc/kubernetes/pki'
const POD_NETWORK = '10.244.0.0/24'
/** A released volume is never bound again, so all scenarios together need several. */
const VOLUMES = 20

const CONTAINERD = `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${PAUSE_IMAGE}"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "/run/cni-config"
`
const CNI = {
  cniVersion: '1.0.0',
  name: 'pods',
  plugins: [{
    type: 'bridge',
    bridge: 'pods',
    isDefaultGateway: true,
    hairpinMode: true,
    ipam: { type: 'host-local', subnet: POD_NETWORK }
  }]
}
const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { x509: { clientCAFile: `${PKI}/ca.crt` } },
  authorization: { mode: 'AlwaysAllow' },
  containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
  clusterDNS: [NODE_ADDRESS],
  clusterDomain: 'cluster.local',
  volumePluginDir: '/var/lib/kubelet/plugins-volume',
  // With this and `restrict_oom_score_adj`, nothing needs CAP_SYS_RESOURCE.
  oomScoreAdj: 0,
  failSwapOn: false,
  imageGCHighThresholdPercent: 100,
  evictionHard: { 'memory.available': '100Mi' }
}
/** Answers are cached for 30 seconds, as in a cluster that kubeadm creates. */
const COREDNS = `.:53 {
  bind ${NODE_ADDRESS}
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig ${KUBECONFIG} kubernetes-super-admin@kubernetes
    ttl 30
  }
  cache 30
}
`

/** Resolves once pods can run, with the images and volumes in `folder`. Then kubectl and Helm need no options. */
export async function startKubernetes (folder: string): Promise<void> {
  process.env['KUBECONFIG'] = KUBECONFIG
  await startControlPlane()
  await startWorker()
  await createVolumes(join(folder, 'volumes'))
  await until(`kubectl wait --for condition=Ready node/${NODE_NAME}`)
  await until('kubectl get serviceaccount default')
  for (const archive of IMAGE_ARCHIVES) {
    await runProgram(['ctr', '--namespace', 'k8s.io', 'images', 'import', join(folder, archive)])
  }
}

/** Creates or updates Kubernetes objects. */
export async function apply (...items: readonly object[]): Promise<void> {
  await runProgram('kubectl apply --server-side -f -', {
    input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items })
  })
}

async function until (command: string): Promise<void> {
  await waitUntil(command, async () => await succeeds(command))
}

function start (program: string, flags: Readonly<Record<string, string | number | boolean>>): void {
  const log = openSync(`/var/log/${program}.log`, 'a')
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
  spawn(program, args, { stdio: ['ignore', log, log] }).once('exit', (code, signal) => {
    throw new Error(`${program} has ended with ${code ?? signal}`)
  })
}

async function startControlPlane (): Promise<void> {
  // Without a version, kubeadm would look up the latest one on the internet.
  const [version] = (await runProgram('kubeadm version -o short')).split('-')
  for (const phase of ['certs', 'kubeconfig']) {
    await runProgram(
      `kubeadm init phase ${phase} all --apiserver-advertise-address ${NODE_ADDRESS} --kubernetes-version ${version}`
    )
  }
  start('etcd', { 'data-dir': '/var/lib/etcd', 'heartbeat-interval': 500, 'election-timeout': 2500 })
  start('kube-apiserver', {
    'etcd-servers': 'http://127.0.0.1:2379',
    'advertise-address': NODE_ADDRESS,
    'service-cluster-ip-range': '10.96.0.0/16',
    'authorization-mode': 'Node,RBAC',
    'client-ca-file': `${PKI}/ca.crt`,
    'tls-cert-file': `${PKI}/apiserver.crt`,
    'tls-private-key-file': `${PKI}/apiserver.key`,
    'kubelet-client-certificate': `${PKI}/apiserver-kubelet-client.crt`,
    'kubelet-client-key': `${PKI}/apiserver-kubelet-client.key`,
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': `${PKI}/sa.pub`,
    'service-account-signing-key-file': `${PKI}/sa.key`
  })
  await until('kubectl get --raw /readyz')
  start('kube-controller-manager', {
    kubeconfig: KUBECONFIG,
    'leader-elect': false,
    'root-ca-file': `${PKI}/ca.crt`,
    'service-account-private-key-file': `${PKI}/sa.key`
  })
  start('kube-scheduler', { kubeconfig: KUBECONFIG, 'leader-elect': false })
}

async function startWorker (): Promise<void> {
  await mkdir('/run/cni-config')
  await writeFile('/run/cni-config/10-pods.conflist', JSON.stringify(CNI))
  await writeFile('/run/containerd.toml', CONTAINERD)
  await writeFile('/run/kubelet.json', JSON.stringify(KUBELET))
  await writeFile('/run/Corefile', COREDNS)

  start('containerd', { config: '/run/containerd.toml' })
  await until('ctr version')
  start('kubelet', { config: '/run/kubelet.json', kubeconfig: '/etc/kubernetes/kubelet.conf', 'node-ip': NODE_ADDRESS })
  start('kube-proxy', {
    kubeconfig: KUBECONFIG,
    'cluster-cidr': POD_NETWORK,
    'conntrack-max-per-core': 0,
    'oom-score-adj': 0
  })
  start('coredns', { conf: '/run/Corefile' })
}

/** Volumes of the type `local` get the pod's `fsGroup`, as cloud disks do. Those of the type `hostPath` don't. */
async function createVolumes (folder: string): Promise<void> {
  const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }
  const volumes = await Promise.all(Array.from({ length: VOLUMES }, async (_, number) => {
    const path = join(folder, String(number))
    await mkdir(join(path, 'lost+found'), { recursive: true })

    return {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `volume-${number}` },
      spec: {
        storageClassName: 'local',
        capacity: { storage: '100Gi' },
        accessModes: ['ReadWriteOnce'],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } }
      }
    }
  }))
  await apply({
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
    allowVolumeExpansion: true
  }, ...volumes)
}
