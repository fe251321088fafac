/** How a feature plugs into a node. `api/node/features.ts` lists the features. */
import type { NodeFeature } from './feature-list.js'
import type { NodeRuntime } from './runtime.js'

export type { NodeFeature } from './feature-list.js'

/** The components of a node without any feature. */
export type Core = NodeRuntime

export interface Feature<T extends NodeFeature = NodeFeature> {
  readonly name: string
  /** each `HOST:PORT` at which it serves clients that don't speak libp2p; the other nodes learn them @default none */
  readonly listeners?: readonly string[]
  /** Creates its components. `use` returns a feature that comes earlier in the list. */
  create(core: Core, use: <U extends NodeFeature>(feature: Feature<U>) => U): T
}
