/**
 * Keeps the small records that searches have recently found in open segments. Each command of an event store asks for
 * the same events as the previous command of its entity, and one more. Reading and encoding them again would be the
 * largest part of its search.
 */
import { allocateShared } from '../../../../chain/bytes.js'
import { kindOf, Survivor } from '../../../../chain/index.js'
import { RecordTerms } from '../../../../chain/records/selector.js'
import type { ShardCatalog } from '../../../../actors/ports.js'
import type { SegmentOwner } from '../../../../actors/shard/segment-owner.js'
import type { Events } from '../../../../base/events.js'
import type { Height } from '../../../../chain/index.js'
import type { SelectorLookup } from '../../../../chain/records/selector.js'
import type { FoundRecord } from '../../../../protocols/find/service.js'

/** Once the records take this much memory, all of them are dropped. */
export const RECENT_BYTES_MAX = 8 * 1024 * 1024
/** the estimated memory of an entry besides its record */
const ENTRY_BYTES = 1024
/** the estimated memory of a digest. A small record can have hundreds of headers, and each of them gets one */
const DIGEST_BYTES = 128
/** A larger record costs more to send than to read, and would displace several small ones. */
export const RECENT_RECORD_BYTES_MAX = 4096

export interface RecentRecordsOptions {
  readonly catalog: Pick<ShardCatalog, 'lastDueOf'>
  readonly events: Pick<Events<{ 'caches:drop': unknown }>, 'on'>
}

interface RecentRecord {
  readonly survivor: Uint8Array
  readonly terms: RecordTerms
}

/** An owner never changes its committed blocks, so only an erasure can outdate them. */
type RecordsOwner = Pick<SegmentOwner, 'stream' | 'descriptor'>

interface RecordsOfShard {
  /** the stream's last due erasure when the records were read */
  readonly lastDue: Height | undefined
  readonly byHeight: Map<Height, RecentRecord>
}

export class RecentRecords {
  readonly #catalog: RecentRecordsOptions['catalog']
  #shards = new WeakMap<RecordsOwner, RecordsOfShard>()
  #bytes = 0

  constructor ({ catalog, events }: RecentRecordsOptions) {
    this.#catalog = catalog
    events.on('caches:drop', () => this.#drop())
  }

  /** Returns a copy of the record at a height, if it is kept and matches the selector. */
  find (owner: RecordsOwner, height: Height, selector: SelectorLookup): FoundRecord | undefined {
    const recent = this.#currentOf(owner)?.byHeight.get(height)
    if (recent == null) {
      return undefined
    }
    const { digestCount } = recent.terms
    const isMatch = selector.matches(recent.terms)
    this.#count((recent.terms.digestCount - digestCount) * DIGEST_BYTES)
    if (!isMatch) {
      return undefined
    }
    const survivor = allocateShared(recent.survivor.length)
    survivor.set(recent.survivor)

    return { height, survivor }
  }

  /** Keeps a copy of a committed record, which must have been read in this turn. */
  add (owner: RecordsOwner, { height, survivor }: FoundRecord): void {
    if (survivor.length > RECENT_RECORD_BYTES_MAX || kindOf(owner.descriptor.settings.name).holds !== 'data') {
      return
    }
    const records = this.#currentOf(owner) ?? { lastDue: this.#catalog.lastDueOf(owner.stream), byHeight: new Map() }
    const copy = new Uint8Array(survivor) // The original shares its memory with other records.
    const { data, timestamp } = new Survivor(copy, height)
    const terms = new RecordTerms(data, timestamp)
    records.byHeight.set(height, { survivor: copy, terms })
    this.#shards.set(owner, records)
    this.#count(survivor.length + ENTRY_BYTES)
  }

  #count (bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes > RECENT_BYTES_MAX) {
      this.#drop()
    }
  }

  #currentOf (owner: RecordsOwner): RecordsOfShard | undefined {
    const records = this.#shards.get(owner)

    return records?.lastDue === this.#catalog.lastDueOf(owner.stream) ? records : undefined
  }

  #drop (): void {
    this.#shards = new WeakMap()
    this.#bytes = 0
  }
}
