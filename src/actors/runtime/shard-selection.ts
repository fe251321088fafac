/**
 * Lets periodic jobs and metrics find the open shards that concern them, without visiting the quiesced ones
 * (docs/decisions/0082-idle-shards-are-not-visited.md).
 */

/** The part of a shard's owner that a selection uses. */
export interface SelectableShard {
  /** true while the shard's state doesn't change @default false */
  readonly isQuiesced?: boolean
}

export interface ShardWatcher<Owner> {
  /** Is called when a shard is new, or no longer quiesced. */
  onAwake(owner: Owner): void
  /** Is called when a shard is no longer among the node's open shards. */
  onGone(owner: Owner): void
}

export interface ShardChanges<Owner> {
  /** Adds a watcher for as long as the node runs. */
  watch(watcher: ShardWatcher<Owner>): void
  /** Returns a text that changes with the catalog, with the members, and with this node's connections to them. */
  clusterVersion(): string
}

/** A node's open shards. */
export interface SelectableShards<Owner> {
  readonly owners: Iterable<Owner>
  /** @default changes aren't reported, so each call visits all shards */
  readonly changes?: ShardChanges<Owner>
}

/**
 * Remembers the result of a function for each open shard. The function is called again for a shard that has been awake,
 * and for all shards after the cluster has changed. Create a selection once, because it stays subscribed.
 */
export class ShardSelection<Owner extends SelectableShard, Value = true> {
  readonly #node: { readonly shards: SelectableShards<Owner> }
  readonly #select: (owner: Owner) => Value | false
  readonly #selected = new Map<Owner, Value>()
  /** the shards whose results may be out of date */
  readonly #stale = new Set<Owner>()
  #clusterVersion: string | undefined
  #isWatching = false

  /**
   * @param select - returns false to leave a shard out. That result may only depend on the shard's state, the catalog,
   * the members and their connections. In particular, it must not depend on the time
   */
  constructor (node: { readonly shards: SelectableShards<Owner> }, select: (owner: Owner) => Value | false) {
    this.#node = node
    this.#select = select
  }

  /** Returns the selected shards. It checks each of them again, so a shard may leave the selection for any reason. */
  owners (): Owner[] {
    for (const owner of this.#selected.keys()) {
      this.#stale.add(owner)
    }
    this.#update()

    return [...this.#selected.keys()]
  }

  /** Returns the results for the selected shards, without visiting those that have stayed quiesced. */
  values (): Value[] {
    this.#update()

    return [...this.#selected.values()]
  }

  /** Makes the next call visit all shards. */
  reset (): void {
    this.#clusterVersion = undefined
  }

  #update (): void {
    const { shards } = this.#node
    this.#watch()
    const clusterVersion = shards.changes?.clusterVersion()
    if (clusterVersion != null && clusterVersion === this.#clusterVersion) {
      this.#visit(this.#stale)
      return
    }

    this.reset() // If the visit throws, the next call has to repeat it.
    this.#selected.clear()
    this.#stale.clear()
    this.#visit(shards.owners)
    this.#clusterVersion = clusterVersion
  }

  #visit (owners: Iterable<Owner>): void {
    for (const owner of owners) {
      const value = this.#select(owner)
      if (value === false) {
        this.#selected.delete(owner)
      } else {
        this.#selected.set(owner, value)
      }
      if (owner.isQuiesced === true) {
        this.#stale.delete(owner)
      } else {
        this.#stale.add(owner)
      }
    }
  }

  /** Subscribes at the first use, because the node's shards may not exist yet when the selection is created. */
  #watch (): void {
    if (this.#isWatching) {
      return
    }
    this.#isWatching = true
    this.#node.shards.changes?.watch({
      onAwake: owner => {
        this.#stale.add(owner)
      },
      onGone: owner => {
        this.#stale.delete(owner)
        this.#selected.delete(owner)
      }
    })
  }
}
