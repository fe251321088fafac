/** The cluster's cgroups. They are below those of this process, so its limits still apply. */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { succeeds } from './run-program.js'
import { waitUntil } from './wait-until.js'

const LIMITS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  memory: { 'memory.limit_in_bytes': '8G' },
  // The whole cluster competes for the CPU like eight ordinary processes.
  cpu: { 'cpu.shares': '8192' },
  pids: { 'pids.max': '4000' }
}

/** Returns this process's cgroup in each hierarchy of version 1. */
export async function ownCgroups (): Promise<Array<{ controllers: string, mountPoint: string, path: string }>> {
  const lines = await readFile('/proc/self/cgroup', 'utf8')

  return Array.from(lines.matchAll(/^\d+:([^:]+):(.*)$/gm), ([, controllers, path]) => ({
    controllers: controllers!,
    mountPoint: join('/sys/fs/cgroup', controllers!.replace('name=', '')),
    path: path!
  }))
}

/** Creates a cgroup in each hierarchy, and returns their directories. */
export async function createCgroups (): Promise<string[]> {
  return await Promise.all((await ownCgroups()).map(async ({ controllers, mountPoint, path }) => {
    const parent = join(mountPoint, path)
    const group = join(parent, `catenary-kubernetes-${process.pid}`)
    await mkdir(group)
    for (const controller of controllers.split(',')) {
      for (const [file, value] of Object.entries(LIMITS[controller] ?? {})) {
        await writeFile(join(group, file), value)
      }
      for (const file of controller === 'cpuset' ? ['cpuset.cpus', 'cpuset.mems'] : []) {
        await writeFile(join(group, file), await readFile(join(parent, file)))
      }
    }

    return group
  }))
}

/** Removes cgroups and their descendants, once their processes have ended. */
export async function removeCgroups (groups: readonly string[]): Promise<void> {
  for (const group of groups) {
    await waitUntil(`${group} is empty`, async () => await succeeds(['find', group, '-type', 'd', '-delete']))
  }
}
