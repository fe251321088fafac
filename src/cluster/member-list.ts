/** The current members, for reading and subscribing. Only its owner changes them. */
import { nodesOf } from '../base/members.js'
import type { Member, Members } from '../base/members.js'

export class MemberList implements Members {
  readonly #listeners = new Set<() => void>()
  #cells: readonly Member[] = []
  #nodes: readonly Member[] = []
  #byPeer: ReadonlyMap<string, Member> = new Map()
  #asOf = 0

  constructor (members: readonly Member[] = []) {
    this.set(members)
  }

  has (peerId: string): boolean {
    return this.#byPeer.has(peerId)
  }

  cells (): readonly Member[] {
    return this.#cells
  }

  nodes (): readonly Member[] {
    return this.#nodes
  }

  get asOf (): number {
    return this.#asOf
  }

  addressesOf (peerId: string): readonly string[] {
    return this.#byPeer.get(peerId)?.addresses ?? []
  }

  zoneOf (peerId: string): string | undefined {
    return this.#byPeer.get(peerId)?.zone
  }

  onChange (listener: () => void): () => void {
    const own = (): void => {
      listener()
    }
    this.#listeners.add(own)

    return () => {
      this.#listeners.delete(own)
    }
  }

  /** Replaces the members. @param asOf - height in the catalog after the last change */
  set (members: readonly Member[], asOf = 0): void {
    this.#asOf = asOf
    this.#cells = [...members]
    this.#nodes = nodesOf(members)
    this.#byPeer = new Map(members.map(member => [member.peerId, member]))
    for (const listener of [...this.#listeners]) {
      listener()
    }
  }
}
