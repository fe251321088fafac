/** What a client of any of the systems measured can do: as little as the loads need. */

export type Ack = 'master' | 'quorum'
export type Durability = 'sync' | 'interval'

export interface TopicSettings {
  readonly copies: number
  /** of Catenary's streams; the others have what their guarantees say */
  readonly durability?: Durability
  /**
   * Catenary's stream is one of records, with so many different keys, by chance; 0: without keys @default a stream of
   * bytes
   */
  readonly keys?: number
}

export interface ProducerOptions {
  /** `master`: one server has taken the record; `quorum`: a majority of its copies has */
  readonly ack: Ack
  /** called as acknowledgements come, in order, with the number of records */
  readonly onAck?: (count: number) => void
}

export interface Producer {
  /** Takes one record. False: wait for `drained()` before the next. */
  write(record: Buffer): boolean
  /** Resolves when there is room for more. */
  drained(): Promise<void>
  /** Sends the buffered data. Resolves when all of it is acknowledged. */
  flush(): Promise<void>
  close(): Promise<void>
}

/** Called for each record, in order; the bytes are good until it returns. */
export type OnRecord = (record: Uint8Array) => void

export interface Following {
  stop(): Promise<void>
}

export interface Connection {
  create(topic: string, settings: TopicSettings): Promise<void>
  producer(topic: string, options: ProducerOptions): Promise<Producer>
  /**
   * The first `count` records, handed out one by one, or counted where that is what the client is for. Resolves with
   * their number.
   */
  read(topic: string, count: number, onRecord: OnRecord): Promise<number>
  /** Makes a group that begins where the topic does. */
  begin?(topic: string, group: string, order: 'any' | 'key'): Promise<void>
  /**
   * Takes part in it until all that the topic has is done, each record acknowledged. Resolves with how many came here.
   */
  consume?(topic: string, group: string, order: 'any' | 'key', onRecord: OnRecord): Promise<number>
  /** Takes part in it for so many records, one at a time. Resolves with how long each acknowledgement took, in ms. */
  acknowledge?(topic: string, group: string, records: number): Promise<number[]>
  /** Copies a topic to another one, each record once. Resolves when the copy is complete. */
  pipe?(from: string, to: string): Promise<void>
  /** All that is appended after this has resolved. */
  follow(topic: string, onRecord: OnRecord): Promise<Following>
  close(): Promise<void>
}

/** What a client's module exports as `open`. */
export type OpenConnection<Target = unknown> = (target: Target) => Promise<Connection>
