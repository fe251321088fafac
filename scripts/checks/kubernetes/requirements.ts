/** What the check needs from the machine, and what it downloads. */
import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram, succeeds } from './run-program.js'

/** Debian's packages, by a program that each contains. */
const PACKAGES: Readonly<Record<string, string>> = {
  containerd: 'containerd',
  runc: 'runc',
  '/usr/lib/cni/bridge': 'containernetworking-plugins',
  buildah: 'buildah',
  debootstrap: 'debootstrap',
  catatonit: 'catatonit',
  iptables: 'iptables',
  conntrack: 'conntrack',
  ip: 'iproute2',
  openssl: 'openssl'
}
const TOOLS = [
  ...['server', 'node', 'client'].map(part => `kubernetes-${part}=1.34`),
  'kubernetes-helm=4',
  'etcd',
  'coredns'
]
const NODE = [`node@npm:node-linux-${process.arch}@26`, 'npm@11']

/** Returns what the machine lacks and how to get it, or undefined. */
export async function missingRequirement (): Promise<string | undefined> {
  if (process.getuid?.() !== 0 || !existsSync('/sys/fs/cgroup/memory')) {
    return 'it needs root on Linux with cgroup v1. Use a virtual machine with systemd.unified_cgroup_hierarchy=0'
  }
  const has = async (program: string): Promise<boolean> => await succeeds(['sh', '-c', 'command -v "$0"', program])
  for (const program of Object.keys(PACKAGES)) {
    if (!await has(program)) {
      return `${program} is missing. Run apt-get install --no-install-recommends ${Object.values(PACKAGES).join(' ')}`
    }
  }

  return await has('micromamba') ? undefined : 'micromamba is missing. It installs Kubernetes from conda-forge'
}

/** Downloads Kubernetes, Helm and the parts of the base image, unless they are cached. Returns the programs' folder. */
export async function installTools (cache: string): Promise<string> {
  const commands = {
    tools: (folder: string) => ['micromamba', 'create', '--yes', '--prefix', folder, '-c', 'conda-forge', ...TOOLS],
    node: (folder: string) => ['npm', 'install', '--prefix', folder, '--ignore-scripts', '--no-audit', ...NODE],
    debian: (folder: string) => ['debootstrap', '--variant=minbase', '--include=libatomic1', 'trixie', folder]
  }

  await mkdir(cache, { recursive: true })
  for (const [name, commandFor] of Object.entries(commands)) {
    const folder = join(cache, name)
    if (!existsSync(`${folder}.complete`)) {
      console.error(`Downloading into ${folder}`)
      await rm(folder, { recursive: true, force: true })
      await runProgram(['unshare', '--mount', ...commandFor(folder)])
      await writeFile(`${folder}.complete`, '')
    }
  }

  return join(cache, 'tools/bin')
}
