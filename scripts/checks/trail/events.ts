import type { RecordData } from '../../../src/api/surface.js'

/** the customer who is erased, with events in a few segments */
export const ERASED = 'erased@example.org'
/** a customer with events in all segments */
export const REGULAR = 'regular@example.org'
/** about what an event takes in a segment */
export const EVENT_BYTES = 90
/**
 * The events of a window have one type, and customers who have no other events. Otherwise the search for each customer
 * would read the whole archive.
 */
const WINDOW_EVENTS = 10_000
const WINDOW_CUSTOMERS = 100
const SEARCH_CUSTOMERS = 25
const TYPES = 10
const ORDER_EVENTS = 10
const REGULAR_EVENTS = 200
const ERASED_EVENTS = 5

/** The events of the trail. Each is computed from its number, which is also its value. */
export class TrailEvents {
  /** the number of events that are acknowledged */
  written = 0
  /** the numbers of the events of `ERASED` */
  readonly erased: readonly number[]
  readonly #count: number
  readonly #regularEvery: number

  constructor (count: number) {
    this.#count = count
    this.#regularEvery = Math.floor(count / REGULAR_EVENTS)
    this.erased = Array.from({ length: ERASED_EVENTS }, (_, index) => Math.floor(index * count / ERASED_EVENTS) + 7)
  }

  at (number: number): RecordData {
    const headers = { type: typeOf(number), customer: this.#customerOf(number) }

    return { key: this.keyOf(number), headers, value: String(number) }
  }

  /** An order has ten events, so it still exists after the erasure. */
  keyOf (number: number): string {
    return `order-${Math.floor(number / ORDER_EVENTS)}`
  }

  /** Returns all values of a header except `ERASED`, in groups for one search each. */
  valuesOf (header: string): string[][] {
    if (header === 'type') {
      return Array.from({ length: TYPES }, (_, type) => [`type-${type}`])
    }
    const searches = Math.ceil(this.#count / WINDOW_EVENTS) * WINDOW_CUSTOMERS / SEARCH_CUSTOMERS
    const customersOf = (search: number): string[] =>
      Array.from({ length: SEARCH_CUSTOMERS }, (_, index) => `c${search * SEARCH_CUSTOMERS + index}`)

    return [...Array.from({ length: searches }, (_, search) => customersOf(search)), [REGULAR]]
  }

  /** Yields the numbers of the events with one of a group of values, without the erased ones. */
  *with (header: string, values: readonly string[]): Generator<number, undefined, undefined> {
    const wanted = new Set(values)
    for (const number of this.#candidates(header, values[0]!)) {
      const value = header === 'type' ? typeOf(number) : this.#customerOf(number)
      if (number < this.#count && wanted.has(value) && !this.erased.includes(number)) {
        yield number
      }
    }

    return undefined
  }

  *#candidates (header: string, value: string): Generator<number, void, undefined> {
    if (value === REGULAR || value === ERASED) {
      for (let number = 0; number < this.#count; number += this.#regularEvery) {
        yield number
      }
      return
    }
    const index = Number(/\d+/.exec(value)![0])
    const step = header === 'type' ? TYPES : Infinity
    const first = header === 'type' ? index : Math.floor(index / WINDOW_CUSTOMERS)
    for (let window = first; window * WINDOW_EVENTS < this.#count; window += step) {
      for (let at = 0; at < WINDOW_EVENTS; at++) {
        yield window * WINDOW_EVENTS + at
      }
    }
  }

  #customerOf (number: number): string {
    if (this.erased.includes(number)) {
      return ERASED
    }
    if (number % this.#regularEvery === 0) {
      return REGULAR
    }

    return `c${Math.floor(number / WINDOW_EVENTS) * WINDOW_CUSTOMERS + number % WINDOW_CUSTOMERS}`
  }
}

function typeOf (number: number): string {
  return `type-${Math.floor(number / WINDOW_EVENTS) % TYPES}`
}
