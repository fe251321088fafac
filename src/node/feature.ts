/** How a feature plugs into a node. `api/node/features.ts` lists the features. */
import type { NodeFeature } from './feature-list.js'
import type { NodeRuntime } from './runtime.js'

export type { NodeFeature } from './feature-list.js'

/** The components that every node has, not counting those of its features. */
export type Core = NodeRuntime

export interface Feature<T extends NodeFeature = NodeFeature> {
  readonly name: string
  /**
   * each `HOST:PORT` at which the feature serves clients that don't speak libp2p. The other nodes are told these
   * addresses
   * @default none
   */
  readonly listeners?: readonly string[]
  /**
   * Creates the feature's components. `use` returns the components of another feature, which must come earlier in the
   * list in `api/node/features.ts`.
   */
  create(core: Core, use: <U extends NodeFeature>(feature: Feature<U>) => U): T
}
