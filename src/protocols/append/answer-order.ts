import type { StreamId } from '../../chain/index.js'

/** The place of a request among the unanswered ones of its stream. */
interface Place<A> {
  answer: A | undefined
  /** true once all earlier answers were sent */
  isFirst: boolean
  next: Place<A> | undefined
}

/** Sends the answers of each stream in the order of its requests, whatever the order in which they become ready. */
export class AnswerOrder<A extends object> {
  readonly #send: (answer: A) => void
  /** the last request of each stream that has unanswered ones */
  readonly #last = new Map<StreamId, Place<A>>()
  #allSent: PromiseWithResolvers<void> | undefined

  /** @param send - must not throw */
  constructor (send: (answer: A) => void) {
    this.#send = send
  }

  /** Adds a request, and returns the function that takes its answer. */
  expect (stream: StreamId): (answer: A) => void {
    const before = this.#last.get(stream)
    const place: Place<A> = { answer: undefined, isFirst: before == null, next: undefined }
    if (before != null) {
      before.next = place
    }
    this.#last.set(stream, place)

    return answer => {
      place.answer = answer
      if (place.isFirst) {
        this.#sendFrom(stream, place)
      }
    }
  }

  /** Resolves once no request waits for its answer. */
  async allSent (): Promise<void> {
    if (this.#last.size > 0) {
      this.#allSent ??= Promise.withResolvers()
      await this.#allSent.promise
    }
  }

  #sendFrom (stream: StreamId, first: Place<A>): void {
    for (let place: Place<A> | undefined = first; place != null; place = place.next) {
      place.isFirst = true
      if (place.answer == null) {
        return
      }
      this.#send(place.answer)
    }
    this.#last.delete(stream)
    if (this.#last.size === 0) {
      this.#allSent?.resolve()
      this.#allSent = undefined
    }
  }
}
