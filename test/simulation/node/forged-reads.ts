/** A member that changes, inserts, omits and reorders the blocks that it serves, and recomputes all hashes. */
import { READ } from '../../../src/protocols/read/calls.js'
import { MessageDecoder } from '../../../src/protocols/wire/message-decoder.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { Forger, FORGERIES } from '../../forger.js'
import { prefixOf } from './lies.js'
import type { Random } from '../../../src/replication/random.js'
import type { Coverage } from './coverage.js'

/** part of its answers that are forged */
const SHARE = 0.5

interface Chances {
  readonly random: Random
  readonly coverage: Coverage
}

/** Rewrites the answers on one stream of `read/1` or `hashes/1`. */
export class ForgedAnswers {
  readonly #network: Chances
  readonly #peerId: string
  readonly #decoder = new MessageDecoder(READ.answerBytesMax)
  #forger: Forger | undefined

  constructor (network: Chances, peerId: string) {
    this.#network = network
    this.#peerId = peerId
  }

  rewrite (data: Buffer): Buffer {
    const messages: Uint8Array[] = []
    this.#decoder.feed(data, message => {
      const told = this.#forged(message)
      messages.push(prefixOf(told.length), told)
    })

    return Buffer.concat(messages)
  }

  #forged (message: Uint8Array): Uint8Array {
    const { coverage, random: generator } = this.#network
    const { event } = READ.decodeAnswer(message)
    if (event?.type === 'segment') {
      const forgery = FORGERIES[randomInteger(generator, 0, FORGERIES.length)]!
      this.#forger = random(generator) < SHARE ? new Forger(this.#peerId, forgery, true) : undefined
    }
    const forger = this.#forger
    if (event == null || forger == null) {
      return message
    }
    const hadLied = forger.hasLied
    try {
      return Buffer.concat(READ.encodeEvent(forger.forge(event)))
    } catch {
      return message // a flipped bit has damaged the frames
    } finally {
      coverage.count('answers forged', Number(forger.hasLied && !hadLied))
    }
  }
}
