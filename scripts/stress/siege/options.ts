export const NODES = 3
/** the stranger's, after the nodes' */
export const STRANGER = NODES
/** in addition to that of the writer and the reader */
export const NAMESPACES = NODES + 1

/** name prefix of the streams that any peer may create, and their maximum number */
export const GUESTS = 'guests.'
export const GUESTS_MAX = 50

/** the same of streams whose makers make groups of them, and how many streams that may be, with those of the groups */
export const GROUPED = 'grouped.'
export const GROUPED_MAX = 10

/** The options that the outer process passes to the one among the clients. */
export interface SiegeOptions {
  readonly minutes: number
  /** what the names of the attacks contain */
  readonly only?: string
  /** for everything that is made */
  readonly folder: string
  /** of the process that made the network; undefined: all is on loopback */
  readonly pid?: number
}

/** The stranger's options. */
export interface AttackOptions {
  readonly name: string
  readonly seconds: number
  /** multiaddrs of the nodes */
  readonly peers: readonly string[]
  /** URLs of the nodes' health and metrics */
  readonly http: readonly string[]
  /** `HOST:PORT` at which each node serves Kafka clients */
  readonly kafka: readonly string[]
  /** the writer's stream, and one that any peer may write to */
  readonly stream: string
  readonly open: string
  /** ids of the streams of two groups: the attacker may join the first, and read the second */
  readonly group: string
  readonly readGroup: string
  /** id of the stream with the checkpoints of another peer's pipeline */
  readonly pipeline: string
}

/** The attacker's report when it is done. */
export interface AttackOutcome {
  readonly tried: number
  readonly refused: number
}
