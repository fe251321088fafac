/**
 * Detects a stale data directory. A volume that is restored from a snapshot lacks later acknowledgements and votes, and
 * a copied one would make two nodes repeat the same promises. Therefore a directory records each process that has used
 * it, a generation, and for how long other nodes relied on it. The other nodes save the last generation that they have
 * seen. A node that can't present that one, with at least the same age, has another directory or one that has lost
 * data.
 */
import PQueue from 'p-queue'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { StaleDirectoryError } from '../../base/errors.js'
import { GENERATIONS_MAX } from '../../chain/pb/options.pb.js'
import { hostAmong, nodesOf } from '../../base/members.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { Hello, Generation, Generations } from '../../protocols/replicate/service.js'
import type { Storage } from '../../storage/segment-store.js'
import type { Service } from '../service-list.js'
import type { Members } from '../../base/members.js'

/** how much a snapshot may lack of a directory's latest promises without being detected, in ms */
const GROWS_EVERY_MS = 10_000
/**
 * names of values in the node's database; those of other nodes are followed by peer id and incarnation, so that no node
 * can change another one's entry
 */
const OWN_VALUE = 'generations'
const KNOWN_VALUE = 'generation of '

export interface DataDirGenerationsOptions {
  /** peer id of this node */
  readonly self: string
  readonly members: Pick<Members, 'cells'>
  readonly storage: Pick<Storage, 'getValue' | 'putValue'>
  /** of this process */
  readonly startId: string
  readonly clock: Clock
  readonly log: Logger
}

export class DataDirGenerations implements Generations, Service {
  readonly name = 'generations of the data directory'
  readonly #options: DataDirGenerationsOptions
  readonly #known = new Map<string, Generation>()
  /** stale directories by peer id: found with each connection attempt, and logged once */
  readonly #stale = new Map<string, StaleDirectoryError>()
  /** peer ids of the nodes that have rejected this node's directory */
  readonly #refusedBy = new Set<string>()
  #past: readonly Generation[] = []
  /** age of this process's generation; undefined as long as the disk rejects it */
  #age: number | undefined
  #hasPromised = false
  /** true if another node may have seen this generation */
  #isAnnounced = false
  /** one check at a time, so that the second of two copies is detected */
  readonly #queue = new PQueue({ concurrency: 1 })
  #stopGrowing = (): void => {}

  constructor (options: DataDirGenerationsOptions) {
    this.#options = options
  }

  get age (): number {
    return this.#age ?? 0
  }

  announce (): readonly Generation[] {
    this.#isAnnounced = true

    return this.#age == null ? this.#past : [...this.#past, { startId: this.#options.startId, age: this.#age }]
  }

  /** reasons why the node isn't ready: other nodes have rejected its directory */
  get unready (): readonly string[] {
    const stale = this.#stale.get(this.#options.self)

    return stale == null ? [] : [stale.message]
  }

  /**
   * The reason why the node must not acknowledge anything, even where no other node has to agree: most of the others
   * report that it has lost data. A single one could lie.
   */
  get refusal (): StaleDirectoryError | undefined {
    const { self, members } = this.#options
    if (this.#refusedBy.size === 0) {
      return undefined
    }
    const cells = members.cells()
    const others = nodesOf(cells).filter(({ peerId }) => peerId !== hostAmong(cells, self))
    const refusing = new Set([...this.#refusedBy].map(peer => hostAmong(cells, peer)))

    return 2 * others.filter(({ peerId }) => refusing.has(peerId)).length > others.length
      ? this.#stale.get(self)
      : undefined
  }

  /**
   * Returns true if a connection ended because the other node's directory is stale; this node's own directory is its
   * operator's concern.
   */
  isStale (err: unknown, peer: string): boolean {
    if (!(err instanceof StaleDirectoryError)) {
      return false
    }
    if (err.node === this.#options.self) {
      this.#refusedBy.add(peer)
    }
    if (!this.#stale.has(err.node)) {
      const { self, log } = this.#options
      this.#stale.set(err.node, err)
      if (err.node === self) {
        log.error('%s', err.message)
      } else {
        log('%s', err.message)
      }
    }

    return true
  }

  async start (): Promise<void> {
    this.#past = (await this.#read<readonly Generation[]>(OWN_VALUE) ?? []).slice(1 - GENERATIONS_MAX)
    await this.#record()
    this.#stopGrowing = this.#options.clock.every(GROWS_EVERY_MS, () => {
      if (this.#hasPromised || this.#age == null) {
        this.#hasPromised = false
        this.#record().catch(() => {}) // it logs its own failures
      }
    })
  }

  async stop (): Promise<void> {
    this.#stopGrowing()
    await this.#queue.onIdle()
    if (this.#age != null && !this.#isAnnounced) {
      // removes a generation that no other node has seen, so that failed starts don't replace the ones that others
      // know: there may be a thousand of them
      await this.#write(OWN_VALUE, this.#past).catch(() => {}) // a failure only leaves the entry
    }
  }

  promised (): void {
    this.#hasPromised = true
  }

  greet (peer: string, { incarnation, startId, generations }: Hello): Promise<void> | void {
    const folder = directoryOf(peer, incarnation)
    // the list is empty if the node couldn't save any of its starts
    if (generations.length === 0 || this.#known.get(folder)?.startId === startId) {
      return
    }

    return this.#queue.add(async () => {
      const known = this.#known.get(folder) ?? await this.#read<Generation>(KNOWN_VALUE + folder)
      if (
        known != null &&
        !generations.some(generation => generation.startId === known.startId && generation.age >= known.age)
      ) {
        throw new StaleDirectoryError(peer)
      }
      await this.#keep(folder, generations.at(-1)!)
    })
  }

  heard (peer: string, incarnation: string, startId: string, age: number): void {
    const folder = directoryOf(peer, incarnation)
    const known = this.#known.get(folder)
    if (known?.startId === startId && known.age < age) {
      const generation = { startId, age }
      this.#known.set(folder, generation)
      this.#queue.add(async () => {
        await this.#keep(folder, generation)
      }).catch(() => {}) // it logs its own failures
    }
  }

  /**
   * Saves another node's generation. If the disk is full, only this process knows it, until the other node has a newer
   * one: that is no reason to reject the node.
   */
  async #keep (folder: string, generation: Generation): Promise<void> {
    this.#known.set(folder, generation)
    try {
      await this.#write(KNOWN_VALUE + folder, generation)
    } catch (err) {
      this.#options.log.error('could not update the usage time of another data directory: %e', err)
    }
  }

  /**
   * Saves this process's generation before other nodes see it, so that a directory never shows less than others know. A
   * full disk delays that.
   */
  async #record (): Promise<void> {
    const { startId, log } = this.#options
    await this.#queue.add(async () => {
      const age = this.#age == null ? 0 : this.#age + 1
      try {
        await this.#write(OWN_VALUE, [...this.#past, { startId, age }])
        this.#age = age
      } catch (err) {
        log.error('could not update data directory usage time: %e', err)
      }
    })
  }

  async #read<T> (name: string): Promise<T | undefined> {
    const value = await this.#options.storage.getValue(name)

    return value == null ? undefined : JSON.parse(bytesToString(value)) as T
  }

  async #write (name: string, value: unknown): Promise<void> {
    await this.#options.storage.putValue(name, Buffer.from(JSON.stringify(value)))
  }
}

function directoryOf (peer: string, incarnation: string): string {
  return `${peer} ${incarnation}`
}
