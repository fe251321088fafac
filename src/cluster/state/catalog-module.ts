/**
 * A module of the catalog: a file in this folder with its own part of the state, its commands in
 * `chain/pb/catalog.proto`, and its entry in `MODULES` (`catalog-state.ts`). It may use the parts of the modules that
 * it imports, but no I/O: the same blocks produce the same state on every node.
 */
import { compareText } from '../../base/compare-text.js'
import type { CatenaryError } from '../../base/errors.js'
import type { AnyCatalogChange, Genesis, Height, CatalogChangeName, StreamId, Timestamp } from '../../chain/index.js'
import type { Acl } from '../../chain/pb/catalog.pb.js'

/** The context in which a command is applied. */
export interface ApplyContext {
  readonly cluster: StreamId
  readonly height: Height
  /** the cluster's level: a rule may only change from a new level on */
  readonly level: number
  /** when a node accepted the command: the only time that counts */
  readonly timestamp: Timestamp
  /** peer id of the signer; empty for a command that a node of the cluster wrote itself */
  readonly author: string
  /** Returns true for a node of the cluster, as of this command. */
  readonly isNode: (peer: string) => boolean
  /** Returns the stream with a name, as of this command, without removed ones. */
  readonly holderOf: (name: string) => StreamId | undefined
  /** Returns why an ACL can never match, as of this command; undefined if it can. */
  readonly whyUnmatchable: (acl: Acl) => string | undefined
  /** Returns another module's part of the state. */
  readonly part: <P>(module: CatalogModule<P>) => P
}

/** Applies a valid command. */
export type Change = () => void
type Judge<P, C> = (part: P, command: C, standing: ApplyContext) => CatenaryError | Change

export interface CatalogModule<P> {
  /** name of its part in a snapshot */
  readonly name: string
  /** If true, a snapshot lacks the part while it has no bytes, and so equals that of a release without the module. */
  readonly isOmittedIfEmpty?: boolean
  /** returns the state before the first command */
  readonly start: (genesis: Genesis, cluster: StreamId) => P
  /**
   * Its commands, by their field in the .proto: each checks the command against the state, and returns the error or the
   * change.
   */
  readonly commands: { readonly [K in CatalogChangeName]?: Judge<P, NonNullable<AnyCatalogChange[K]>> }
  /** Encodes the part: equal parts have equal bytes, regardless of their history. */
  readonly encode: (part: P) => Uint8Array
  readonly decode: (bytes: Uint8Array) => P
}

/** Returns entries in the order of their keys, for encoding. */
export function sorted<K extends string, V> (entries: Iterable<readonly [K, V]>): V[] {
  return [...entries].sort(([a], [b]) => compareText(a, b)).map(([, value]) => value)
}
