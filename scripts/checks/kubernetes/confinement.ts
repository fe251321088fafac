/** Turns new namespaces into a machine on which Kubernetes can't change anything of the real one. */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { networkInterfaces } from 'node:os'
import { basename, join } from 'node:path'
import { ownCgroups } from './cgroups.js'
import { runProgram } from './run-program.js'

export const NODE_NAME = 'node-1'
export const NODE_ADDRESS = '192.168.77.1'
/** This network namespace reaches the node's address, but neither pods nor the cluster's DNS. */
export const OUTSIDE = 'outside'
const OUTSIDE_ADDRESS = '192.168.77.2'

/** The kubelet sets these machine-wide values unless it finds them, so it gets ordinary files that contain them. */
const KERNEL_SETTINGS = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000
}

/**
 * Makes the root file system read-only except for `folder`, and sets up the network.
 *
 * @throws if this process doesn't run in new namespaces
 */
export async function confine (folder: string): Promise<void> {
  const parent = await readFile('/proc/1/comm', 'utf8')
  if (process.ppid !== 1 || parent !== 'catatonit\n' || Object.keys(networkInterfaces()).length > 0) {
    throw new Error('This program changes mounts and the network. Start it with: npm run check -- kubernetes')
  }
  await confineFiles(folder)
  await confineKernel()
  await runProgram('mount --make-rshared /')
  await createNetwork()
}

async function runAll (...commands: string[]): Promise<void> {
  for (const command of commands) {
    await runProgram(command)
  }
}

/** Hides a file behind one with this content. */
async function cover (file: string, content: string): Promise<void> {
  const replacement = join('/run/covers', basename(file))
  await writeFile(replacement, content)
  await runProgram(`mount --bind ${replacement} ${file}`)
}

async function confineFiles (folder: string): Promise<void> {
  await runProgram('mount --make-rprivate /')
  await runProgram(['mount', '--bind', folder, folder])
  for (const name of ['lib', 'log']) {
    await mkdir(join(folder, name))
    await runProgram(['mount', '--bind', join(folder, name), `/var/${name}`])
  }
  await runAll(
    'mount -t tmpfs tmpfs /run',
    'mkdir /run/etc /run/etc-work /run/covers /run/tmp',
    'mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work /etc',
    'mount --bind /dev/null /dev/kmsg',
    'mount -o remount,bind,ro /'
  )
  process.env['TMPDIR'] = '/run/tmp'
}

async function confineKernel (): Promise<void> {
  await runAll('umount -R /sys', 'mount -t sysfs -o ro sysfs /sys', 'mount -t tmpfs tmpfs /sys/fs/cgroup')
  // Mounts in a cgroup namespace show only its own subtree.
  for (const { controllers, mountPoint } of await ownCgroups()) {
    await mkdir(mountPoint)
    await runProgram(`mount -t cgroup -o ${controllers.replace('name=', 'none,name=')} cgroup ${mountPoint}`)
  }
  // Only the network's settings stay writable, because they belong to the namespace.
  await runAll(
    'mount --bind /proc/sys /proc/sys',
    'mount --bind /proc/sys/net /proc/sys/net',
    'mount -o remount,bind,ro /proc/sys'
  )
  for (const [name, value] of Object.entries(KERNEL_SETTINGS)) {
    await cover(`/proc/sys/${name}`, `${value}\n`)
  }
}

async function createNetwork (): Promise<void> {
  await runAll(
    `hostname ${NODE_NAME}`,
    'ip link set lo up',
    `ip netns add ${OUTSIDE}`,
    `ip link add eth0 type veth peer name eth0 netns ${OUTSIDE}`,
    `ip address add ${NODE_ADDRESS}/24 dev eth0`,
    'ip link set eth0 up',
    `ip -n ${OUTSIDE} address add ${OUTSIDE_ADDRESS}/24 dev eth0`,
    `ip -n ${OUTSIDE} link set eth0 up`,
    `ip -n ${OUTSIDE} link set lo up`,
    `ip route add default via ${OUTSIDE_ADDRESS}`
  )
  await writeFile('/proc/sys/net/ipv4/ip_forward', '1')
  await cover('/etc/hosts', `127.0.0.1 localhost\n${NODE_ADDRESS} ${NODE_NAME}\n`)
  await cover('/etc/resolv.conf', 'nameserver 127.0.0.1\n')
}
