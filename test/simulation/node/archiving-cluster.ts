/** Nodes on a virtual clock that share a bucket. */
import { toText } from '../../../src/chain/index.js'
import { CalmCluster } from './calm-cluster.js'
import { peerIdOf } from './keys.js'
import { FILLER, SimBucket } from './sim-store.js'
import type { MaintenanceOptions } from '../../../src/actors/ports.js'
import type { ClusterArchive, Stream } from '../../../src/api/surface.js'
import type { Machine } from './machine.js'
import type { Life, NodeArchiveParts, SimMachine } from './world.js'

export const SEGMENT_BYTES = 64 * 1024
/** Seven such blocks fill a segment. */
const BLOCK_BYTES = 7_000

export interface ArchivingOptions {
  readonly trace?: ((line: string) => void) | undefined
  /** @default 3 */
  readonly nodes?: number
}

export class ArchivingCluster extends CalmCluster {
  readonly bucket = new SimBucket(this)
  /** These apply to the nodes that start later, and to the first ones if they are set before time passes. */
  roomBytes: number | undefined
  trimDelayMs: number | undefined
  maintenance: MaintenanceOptions = {}
  readonly withoutArchive = new Set<SimMachine>()
  #readers = 0

  constructor (seed: number, { trace, nodes = 3 }: ArchivingOptions = {}) {
    super(seed, nodes, { trace })
  }

  get archive (): ClusterArchive {
    return this.operator.cluster.archive
  }

  archiveOf (machine: SimMachine, { process }: Life): NodeArchiveParts {
    return {
      store: this.withoutArchive.has(machine) ? undefined : this.bucket.storeOf(process, machine.name),
      roomBytes: this.roomBytes,
      trimDelayMs: this.trimDelayMs,
      maintenance: this.maintenance
    }
  }

  /** Appends a text, filled up to the size of a block. Returns its height. */
  async append (stream: Stream, text: string): Promise<number> {
    return (await stream.append(text.padEnd(BLOCK_BYTES, FILLER))).height
  }

  /** Reads a stream with a new client. Returns the texts of its blocks, without their filling. */
  async textsOf (name: string): Promise<string[]> {
    const stream = await this.client(peerIdOf(500 + this.#readers++)).openStream(name)
    const texts: string[] = []
    for await (const { data } of stream.stream()) {
      texts.push(toText(data).split(FILLER, 1)[0]!)
    }

    return texts
  }

  /** Returns the numbers of a stream's segments whose files a machine has. */
  filesOf ({ disk }: Pick<Machine, 'disk'>, stream: string): number[] {
    return [...disk.files.keys()].filter(path => path.startsWith(`streams/${stream}/`) && path.endsWith('.data'))
      .map(path => parseInt(path.split('/').at(-1)!, 10)).sort((a, b) => a - b)
  }
}
