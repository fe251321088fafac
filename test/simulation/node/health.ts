/**
 * Which shards of which segments are whole, as it is on the machines' disks. Faults that destroy ask it first: what the
 * promises cover is that a majority of each segment stays good.
 */
import {
  BlockKind,
  CATALOG_NAME,
  decodeDescriptor,
  decodeGenesis,
  decodeSeal,
  frameLengthAt,
  hashToId,
  idToHash,
  majority,
  parseFrame,
  streamIdOf,
  verifyFrame
} from '../../../src/chain/index.js'
import { CatalogCommand as PbCatalogCommand, Command as PbCommand } from '../../../src/chain/pb/catalog.pb.js'
import { InvalidFrameError } from '../../../src/base/errors.js'
import { NodeState } from '../../../src/storage/database/node-state.js'
import { readJournal } from '../../../src/storage/disk/journal.js'
import { segmentHeaderBytes } from '../../../src/storage/segments/segment-header.js'
import type { Descriptor, Frame, SegmentEntry, SegmentId, StreamId } from '../../../src/chain/index.js'
import type { KeyValues } from '../../../src/storage/database/key-values.js'
import type { DiskFile } from '../../../src/storage/disk/disk.js'
import type { ShardRecord } from '../../../src/storage/segment-store.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { SimDisk } from './sim-disk.js'
import type { SimMachine, World } from './world.js'

export interface SegmentHealth {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly number: number
  readonly descriptor: Descriptor
  /** some node knows it to be sealed */
  readonly sealed: boolean
  /** machines with a shard of it */
  readonly holders: readonly SimMachine[]
  /**
   * those whose shard is of no use, or may be soon: damaged, of a folder that is lost, not copied yet, on a disk that
   * fails
   */
  readonly harmed: ReadonlySet<SimMachine>
  /** those whose shard may have lost what it acknowledged */
  readonly doubtful: ReadonlySet<SimMachine>
}

/** A segment as a machine knows it. */
type Listed = Pick<SegmentEntry, 'number' | 'descriptorBytes'>
/** A segment that possibly no node has opened yet. */
type Announced = Listed & { readonly segment: SegmentId }

/** By path. */
type Journal = Awaited<ReturnType<typeof readJournal>>

export class Health {
  readonly #world: World
  readonly #cluster: ClusterFile
  readonly #descriptors = new Map<SegmentId, Descriptor>()

  constructor (world: World, cluster: ClusterFile) {
    this.#world = world
    this.#cluster = cluster
  }

  /** All segments there are, or are about to be. */
  async look (): Promise<SegmentHealth[]> {
    const listed = new Map<SegmentId, Listed>()
    const streams = new Set<SegmentId>()
    /** A segment that isn't here is the first one of its stream, and has the stream's id. */
    const streamOf = new Map<SegmentId, StreamId>()
    const records = new Map<SimMachine, Map<SegmentId, ShardRecord>>()
    for (const machine of this.#world.machines) {
      const state = await stateOf(machine.disk)
      records.set(machine, new Map((await state?.shards() ?? []).map(record => [record.segment, record])))
      for await (const page of state?.segmentEntryPages() ?? []) {
        for (const entry of page) {
          streams.add(entry.stream)
          listed.set(entry.segment, entry)
          streamOf.set(entry.segment, entry.stream)
        }
      }
    }
    const { cluster, genesis } = this.#cluster
    if (!streams.has(cluster)) {
      // no node has noted yet that the catalog has begun
      listed.set(cluster, { number: 0, descriptorBytes: genesis.descriptorBytes })
    }
    for (const [machine, shards] of records) {
      const journal = await journalOf(machine.disk)
      for (const { stream, segment, state } of shards.values()) {
        const own = listed.get(segment)
        for (const next of state === 'opened' && own != null ? announcedIn(machine, segment, own, journal) : []) {
          if (!streams.has(next.segment)) {
            listed.set(next.segment, next)
            streamOf.set(next.segment, next.number === 0 ? next.segment as StreamId : stream)
          }
        }
      }
    }

    return [...listed].map(([segment, { number, descriptorBytes }]) => {
      const descriptor = this.#descriptors.get(segment) ?? decodeDescriptor(descriptorBytes)
      this.#descriptors.set(segment, descriptor)
      return { stream: streamOf.get(segment) ?? segment as StreamId, ...this.#healthOf(segment, number, records) }
    })
  }

  /** True if the segment goes on although this machine's shard is harmed as well, or only in doubt. */
  survives ({ descriptor, harmed, doubtful, sealed }: SegmentHealth, also: SimMachine, isDoubt = false): boolean {
    const { shards, settings } = descriptor
    const bad = new Set(harmed)
    if (!isDoubt) {
      bad.add(also)
    }
    if (!sealed && settings.durability === 'interval' && bad.size > 0) {
      // all together may elect one of those in doubt, but only all
      for (const machine of [...doubtful, also]) {
        bad.add(machine)
      }
    }

    return shards.length - bad.size >= majority(shards.length)
  }

  #healthOf (
    segment: SegmentId,
    number: number,
    records: ReadonlyMap<SimMachine, ReadonlyMap<SegmentId, ShardRecord>>
  ): Omit<SegmentHealth, 'stream'> {
    const descriptor = this.#descriptors.get(segment) as Descriptor
    const holders = this.#world.machines.filter(({ peerId }) =>
      descriptor.shards.some(shard => shard.peerId === peerId)
    )
    const sealed = [...records.values()].some(all => all.get(segment)?.state === 'sealed')
    const harmed = new Set<SimMachine>()
    const doubtful = new Set<SimMachine>()

    for (const machine of holders) {
      const record = records.get(machine)?.get(segment)
      const isHere = descriptor.shards.some(({ peerId, incarnation }) =>
        peerId === machine.peerId && incarnation === machine.incarnation
      )
      const isOut = record == null
        ? sealed || !isHere
        : record.state === 'opened'
        ? !isRunning(machine, segment)
        : record.state !== 'sealed'
      const isInDoubt = record?.state === 'opened' &&
        (record.hardState.doubt != null || (record.unsyncedBoot != null && record.unsyncedBoot !== machine.bootId))
      // until a start has cut the damaged end, and the shard has its blocks again
      const lacksEnd = machine.damagedEnds.has(segment) && record?.state === 'opened' &&
        (isInDoubt || machine.life?.core == null)
      if (
        machine.isGone || machine.isStale || isOut || (machine.disk.isFailing && record?.state !== 'sealed') ||
        lacksEnd || isDamaged(machine, segment, number)
      ) {
        harmed.add(machine)
      }
      if (isInDoubt) {
        doubtful.add(machine)
      }
    }

    return { segment, number, descriptor, sealed, holders, harmed, doubtful }
  }
}

/**
 * Segments that a machine's log names, whether that is decided or will be: a majority of their shards must be there
 * when they open. A seal names the next one, and the catalog the first one of each stream.
 */
function announcedIn (machine: SimMachine, segment: SegmentId, listed: Listed, journal: Journal): Iterable<Announced> {
  const announced = new Map<SegmentId, Announced>()
  for (const frame of framesIn(machine, segment, listed, journal)) {
    if (frame.kind === BlockKind.seal) {
      const { successor, successorBytes } = decodeSeal([...frame.data()][0]!)
      if (successor != null) {
        announced.set(hashToId(frame.lastHash), {
          segment: hashToId(frame.lastHash),
          number: successor.number,
          descriptorBytes: successorBytes!
        })
      }
    } else if (
      frame.kind === BlockKind.data && decodeDescriptor(listed.descriptorBytes).settings.name === CATALOG_NAME
    ) {
      for (const data of frame.data()) {
        const { streamsNamed, signed } = PbCatalogCommand.decode(data)
        const { streamRemoved } = signed == null ? {} : PbCommand.decode(signed.command)
        for (const genesis of streamsNamed?.geneses ?? []) {
          const segment = streamIdOf(genesis)
          announced.set(segment, {
            segment,
            number: 0,
            descriptorBytes: decodeGenesis(genesis).descriptorBytes
          })
        }
        if (streamRemoved != null) {
          announced.delete(hashToId(streamRemoved.streamId))
        }
      }
    }
  }

  return announced.values()
}

function* framesIn (
  machine: SimMachine,
  segment: SegmentId,
  { number, descriptorBytes }: Listed,
  journal: Journal
): Iterable<Frame> {
  const path = `${pathOf(machine, { segment, number })}.data`
  const file = machine.disk.files.get(path)
  const onDisk = file?.memory.subarray(0, file.size) ?? Buffer.alloc(0)
  const writes = journal.get(path) ?? []
  // a disk that lies about syncs may have lost the end of the file
  const bytes = writes.reduce((most, { at, pieces }) => Math.max(most, at + pieces[0]!.length), onDisk.length)
  const memory = writes.length === 0 ? onDisk : Buffer.concat([onDisk], bytes)
  writes.forEach(({ at, pieces }) => {
    memory.set(pieces[0]!, at)
  })
  let at = segmentHeaderBytes(descriptorBytes.length)
  for (
    let length = frameLengthAt(memory, at);
    length > 0 && at + length <= memory.length;
    length = frameLengthAt(memory, at)
  ) {
    const frame = wholeFrame(memory.subarray(at, at += length))
    if (frame != null) {
      yield frame
    }
  }
}

/** What the next start writes to the machine's files. */
export async function journalOf ({ files }: SimDisk): Promise<Journal> {
  return await readJournal({
    open: async path => {
      const file = files.get(path)
      if (file == null) {
        throw Object.assign(new Error(`${path}: no such file`), { code: 'ENOENT' })
      }
      return {
        size: async () => file.size,
        read: async (target: Buffer) => file.memory.copy(target),
        close: async () => {}
      } as unknown as DiskFile
    }
  })
}

/** Undefined if it is torn or damaged. */
function wholeFrame (bytes: Uint8Array): Frame | undefined {
  try {
    const frame = parseFrame(bytes)
    return verifyFrame(frame) ? frame : undefined
  } catch (err) {
    if (err instanceof InvalidFrameError) {
      return undefined
    }
    throw err
  }
}

/** What the machine's disk has in its database; undefined if nothing was ever initialised there. */
export async function stateOf (disk: SimDisk): Promise<NodeState | undefined> {
  const values: KeyValues = {
    get: async key => disk.values.get(key),
    getSync: key => disk.values.get(key),
    list: async (prefix, from = '', limit = Infinity) => disk.list(prefix, from, limit),
    write: async () => {
      throw new Error('only to look at')
    },
    close: async () => {}
  }

  return await NodeState.open(values)
}

/** The path of a segment's files on a machine, without what it ends with; undefined if there are none. */
export function pathOf (
  { disk }: SimMachine,
  { segment, number }: Pick<SegmentHealth, 'segment' | 'number'>
): string | undefined {
  const end = `/${String(number).padStart(10, '0')}-${keyOf(segment)}.data`

  return [...disk.files.keys()].find(path => path.startsWith('streams/') && path.endsWith(end))?.slice(
    0,
    -'.data'.length
  )
}

/** True of a data file that was still being copied from others when it was removed. */
export async function isHalfCopied ({ disk }: SimMachine, path: string): Promise<boolean> {
  const records = await (await stateOf(disk))?.shards() ?? []

  return records.some(({ segment, state }) => state === 'copying' && path.endsWith(`-${keyOf(segment)}.data`))
}

/** The part of a segment's hash that is in its files' names. */
function keyOf (segment: SegmentId): string {
  return Buffer.from(idToHash(segment).subarray(0, 8)).toString('hex')
}

/** A node that runs has dropped a shard that failed, also where its database doesn't know that yet. */
function isRunning ({ life }: SimMachine, segment: SegmentId): boolean {
  return life?.core == null || [...life.core.owners].some(owner => owner.segment === segment && !owner.stopped)
}

/** A bit of its file was flipped and is still, in a file that wasn't replaced since, or was only taken away so far. */
export function isDamaged (machine: SimMachine, segment: SegmentId, number: number): boolean {
  const path = pathOf(machine, { segment, number })
  const file = path == null ? undefined : machine.disk.files.get(`${path}.data`)

  return (machine.damage.get(segment) ?? []).some(({ content, at, byte }) =>
    content.memory[at] === byte && (path == null || file === content)
  )
}
