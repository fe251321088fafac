/** A member that changes, inserts, omits and reorders the blocks that it serves, and recomputes all hashes. */
import { READ } from '../../../src/protocols/read/calls.js'
import { MessageDecoder } from '../../../src/protocols/wire/message-decoder.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { Forger, FORGERIES } from '../../forger.js'
import { prefixOf } from './lies.js'
import { Violation } from './violation.js'
import type { ClientOptions } from '../../../src/client/index.js'
import type { Medium } from './sim-stream.js'
import type { World } from './world.js'

/** part of its answers that are forged */
const SHARE = 0.5

/** Rewrites the answers on one stream of `read/1` or `hashes/1`. */
export class ForgedAnswers {
  readonly #network: Medium
  readonly #peerId: string
  readonly #decoder = new MessageDecoder(READ.answerBytesMax)
  #forger: Forger | undefined

  constructor (network: Medium, peerId: string) {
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

/** Returns the options by which a client fails the run if it blames an honest node. */
export function judgeOptions (world: World): Pick<ClientOptions, 'trust' | 'onInvalidData'> {
  return {
    trust: world.broken.has('trusted-node') ? 'node' : 'majority',
    onInvalidData: (peerId, err) => {
      const machine = world.machines.find(machine => machine.peerId === peerId)!
      if (peerId === world.network.forger) {
        world.coverage.count('forgers blamed')
      } else if (!world.rotted.has(peerId) && world.losses.values.size === 0 && !machine.isStale) {
        world.fail(new Violation(`${machine.name} is honest, and was blamed: ${err.message}`))
      }
    }
  }
}
