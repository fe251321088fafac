/** Derives the options of each cell from those of its node: the following ports, and a part of the limits. */
import { availableParallelism, totalmem } from 'node:os'
import { readFileSync } from 'node:fs'
import { InvalidArgumentError } from '../../base/errors.js'
import { dialable } from '../../bootstrap/addresses.js'
import { parseHttpAddress } from '../../observe/http-address.js'
import { endpointOf, isTaken } from '../start/free-ports.js'
import { splitListener } from '../start/listener.js'
import type { Endpoint } from '../start/free-ports.js'
import type { NodeOptions, RuntimeOptions } from '../start/options.js'

/** A busy cell uses about 1.4 cores. */
const CORES_PER_CELL = 1.5
const BYTES_PER_CELL = 1024 ** 3
/** More cells would write faster than an ordinary disk can. */
const AUTO_CELLS_MAX = 8
/** the minimum of each option that is divided */
const PART_BYTES_MIN = 1024 * 1024
const PORT_MAX = 65_535
/** The files with a container's CPU quota and its period, for cgroup v2 and v1. */
const QUOTA_FILES = [['cpu.max'], ['cpu/cpu.cfs_quota_us', 'cpu/cpu.cfs_period_us']]
const ALL_INTERFACES = ['0.0.0.0', '::']

type Addresses = Pick<NodeOptions, 'listen' | 'announce' | 'kafka' | 'httpApi'>
type DividedLimits = Pick<RuntimeOptions, 'indexMemoryBytes' | 'repairBytesPerSecond' | 'archiveBytesPerSecond'>

/** Returns the number of cells for `--cells auto`, by default for this machine or container. */
export function autoCells (cores = usableCores(), memoryBytes = usableMemoryBytes()): number {
  const fitting = Math.min(cores / CORES_PER_CELL, memoryBytes / BYTES_PER_CELL, AUTO_CELLS_MAX)

  return Math.max(1, Math.floor(fitting))
}

/** Returns the numbers of a node's cells after the first one. */
export function furtherCells (count: number): number[] {
  return Array.from({ length: count - 1 }, (_, index) => index + 1)
}

/** Older versions of Node.js ignore a container's quota, so this reads it. */
function usableCores (): number {
  for (const files of QUOTA_FILES) {
    try {
      const words = files.flatMap(file => readFileSync(`/sys/fs/cgroup/${file}`, 'utf8').split(' '))
      const quota = Number(words[0]) / Number(words[1])
      if (quota > 0) {
        return Math.min(quota, availableParallelism())
      }
    } catch {
      // The system doesn't have this version of cgroups.
    }
  }

  return availableParallelism()
}

function usableMemoryBytes (): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity)
}

/** Returns each cell's part of a node's limits. The cells divide disk space while they run, in `Room`. */
export function dividedLimits (limits: DividedLimits, cells: number): DividedLimits {
  const partOf = (bytes: number): number => Math.max(PART_BYTES_MIN, Math.floor(bytes / cells))

  return {
    indexMemoryBytes: partOf(limits.indexMemoryBytes),
    repairBytesPerSecond: partOf(limits.repairBytesPerSecond),
    archiveBytesPerSecond: partOf(limits.archiveBytesPerSecond)
  }
}

/** Returns a node's addresses with the ports of one of its cells. @throws {InvalidArgumentError} beyond port 65,535 */
export function addressesOfCell (
  { listen = [], announce = [], kafka = [], httpApi }: Addresses,
  cell: number
): Record<'listen' | 'announce' | 'kafka', string[]> & Pick<Addresses, 'httpApi'> {
  const shift = (port: string): string => {
    const shifted = Number(port) + cell
    if (shifted > PORT_MAX) {
      throw new InvalidArgumentError(
        `Cell ${cell} would need port ${shifted}, which doesn't exist. Use a lower port than ${port}`
      )
    }
    // Port 0 stands for any free port.
    return port === '0' ? port : String(shifted)
  }
  const inMultiaddr = (address: string): string => address.replace(/\/p2p\/.*/, '').replace(/(?<=\/tcp\/)\d+/, shift)

  return {
    listen: listen.map(inMultiaddr),
    announce: announce.map(address => inMultiaddr(dialable(address)!)),
    kafka: kafka.map(listener => listener.replaceAll(/\d+(?==|$)/g, shift)),
    ...httpApi == null ? {} : { httpApi: httpApi.replace(/\d+$/, shift) }
  }
}

/**
 * Checks the ports of cells that are about to start.
 *
 * @throws {InvalidArgumentError} if one is taken, or if the ranges of two options overlap
 */
export async function checkCellPorts (
  options: Addresses & Pick<NodeOptions, 'metrics' | 'console'>,
  cells: readonly number[]
): Promise<void> {
  const used = portsOf(options, 0)
  for (const flag of ['metrics', 'console'] as const) {
    if (options[flag] != null) {
      used.push({ ...httpEndpoint(options[flag]), flag, cell: 0 })
    }
  }
  const advice = 'Each cell listens on the ports of --listen, --kafka and --http-api plus its number'
  for (const wanted of cells.flatMap(cell => portsOf(options, cell))) {
    const failure = `Cell ${wanted.cell} can't listen on port ${wanted.port} of ${wanted.host} for --${wanted.flag}`
    const rival = used.find(other => other.cell !== wanted.cell && overlap(other, wanted))
    if (rival != null) {
      throw new InvalidArgumentError(
        `${failure}: --${rival.flag} uses it too. ${advice}, so choose ports that are further apart`
      )
    }
    if (await isTaken(wanted)) {
      throw new InvalidArgumentError(`${failure}: the port is taken. ${advice}. Free the port, or choose another range`)
    }
    used.push(wanted)
  }
}

function portsOf (options: Addresses, cell: number): Array<Endpoint & { flag: string, cell: number }> {
  const { listen, kafka, httpApi } = addressesOfCell(options, cell)

  return [
    ...listen.flatMap(address => endpointOf(address) ?? []).map(endpoint => ({ ...endpoint, flag: 'listen', cell })),
    ...kafka.map(listener => ({ ...splitListener(listener), flag: 'kafka', cell })),
    ...httpApi == null ? [] : [{ ...httpEndpoint(httpApi), flag: 'http-api', cell }]
  ].filter(({ port }) => port !== 0)
}

function httpEndpoint (address: string): Endpoint {
  const { host = '::', port } = parseHttpAddress(address)

  return { host, port }
}

function overlap (a: Endpoint, b: Endpoint): boolean {
  return a.port === b.port && (a.host === b.host || ALL_INTERFACES.includes(a.host) || ALL_INTERFACES.includes(b.host))
}
