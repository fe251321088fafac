import { Cancellation, onAbort } from '../../base/abort.js'
import { FIND } from '../../protocols/find/calls.js'
import { OTHERS_AFTER_MS } from '../routing/majority-votes.js'
import type { Signal } from '../../base/abort.js'
import type { FindAnswer, FindRequest } from '../../protocols/find/service.js'
import type { ReaderContext } from './read-plan.js'

export interface NodeRequest {
  readonly node: string
  readonly request: FindRequest
}

interface SentRequest extends NodeRequest {
  readonly answer: Promise<FindAnswer>
  readonly cancellation: Cancellation
}

/**
 * The requests with which a search begins: one for the master, and one for each shard that completes a majority. They
 * have no retries, and share one short timer. If they don't decide the search, a vote takes them over, so that nothing
 * is sent or charged twice.
 */
export class FirstRequests {
  /** the answers, in the order of the requests; undefined as soon as one fails or is late. It never rejects */
  readonly answers: Promise<FindAnswer[] | undefined>
  readonly beganMs: number
  /** when the answer to the first request has arrived */
  firstAnsweredMs: number | undefined
  readonly #context: ReaderContext
  readonly #sent: readonly SentRequest[]

  constructor (context: ReaderContext, requests: readonly NodeRequest[], signal: Signal) {
    const { connector, metadata, options: { clock } } = context
    this.#context = context
    this.beganMs = clock.nowMs()
    this.#sent = requests.map(({ node, request }) => {
      const cancellation = new Cancellation(signal)
      const answer = connector.dialer(FIND).find(metadata.peer(node), request, cancellation)
      return { node, request, answer, cancellation }
    })
    this.answers = new Promise(resolve => this.#collect(resolve))
  }

  /** Gives each request the time limit that any request of a vote has, and passes it to `take`. */
  handOver (signal: AbortSignal, take: (sent: NodeRequest, answer: Promise<FindAnswer>) => void): void {
    const { metadata, router } = this.#context
    for (const sent of this.#sent) {
      const limited = router.ask(metadata.peer(sent.node), (_, limit) => {
        onAbort(limit, () => sent.cancellation.abort(limit.reason as Error))
        return sent.answer
      }, signal)
      limited.catch(() => {/* the vote gets the error, if it needs this shard */})
      take(sent, limited)
    }
  }

  #collect (end: (answers?: FindAnswer[]) => void): void {
    const { metadata: { nodeHealth }, options: { clock } } = this.#context
    const answers: FindAnswer[] = []
    let missing = this.#sent.length
    const disarm = clock.after(OTHERS_AFTER_MS, end)
    for (const [index, { node, answer, cancellation }] of this.#sent.entries()) {
      answer.then(found => {
        cancellation.release()
        nodeHealth.answered(node)
        if (index === 0) {
          this.firstAnsweredMs = clock.nowMs()
        }
        answers[index] = found
        missing--
        if (missing === 0) {
          disarm()
          end(answers)
        }
      }, () => {
        cancellation.release()
        disarm()
        end()
      })
    }
  }
}
