/** Selectors choose records by their keys and headers. Nodes and clients both decide with `matches`. */
import { toHex } from './bytes.js'
import { encodedHeadersOf, encodeHeader, keyOfRecord } from './records.js'
import { sha256 } from './sha256.js'
import type { Clause, Term } from './pb/selector.pb.js'

export type { Clause, Term }

/** A record matches a selector if it has all terms of one of its clauses. */
export type Selector = readonly Clause[]

/** the cluster's level from which streams index headers, and nodes accept selectors */
export const SELECTORS_LEVEL = 3

export function keyTerm (key: Uint8Array): Term {
  return { digest: digestOf(key) }
}

export function headerTerm (name: string, value: Uint8Array): Term {
  return { header: name, digest: digestOf(encodeHeader({ name, value })) }
}

/** The terms of an encoded record. Each is hashed when it is first needed, so reuse the object for many selectors. */
export class RecordTerms {
  readonly #record: Uint8Array
  /** the digests by the name of their header. The key's digest has no name */
  readonly #digests = new Map<string | undefined, ReadonlySet<string>>()

  constructor (record: Uint8Array) {
    this.#record = record
  }

  /** @throws {MalformedRecordError} */
  has ({ header, digest }: Term): boolean {
    let digests = this.#digests.get(header)
    if (digests == null) {
      digests = new Set(this.#partsOf(header).map(digestOf))
      this.#digests.set(header, digests)
    }

    return digests.has(digest)
  }

  #partsOf (header: string | undefined): Uint8Array[] {
    if (header != null) {
      return encodedHeadersOf(this.#record, [header])
    }
    const key = keyOfRecord(this.#record)

    return key == null ? [] : [key]
  }
}

/** Returns true if a record has all terms of one of the clauses. @throws {MalformedRecordError} */
export function matches (selector: Selector, record: RecordTerms): boolean {
  return selector.some(clause => clause.every(term => record.has(term)))
}

/** Returns how much a selector counts against `REQUEST_TERMS_MAX`. A clause without terms counts as one term. */
export function countTerms (selector: Selector): number {
  return selector.reduce((sum, clause) => sum + Math.max(1, clause.length), 0)
}

function digestOf (bytes: Uint8Array): string {
  return toHex(sha256(bytes))
}
