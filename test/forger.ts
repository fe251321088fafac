/** Rewrites a node's answer to a read as a capable attacker would: with every hash computed again. */
import {
  BlockKind,
  concat,
  decodeDescriptor,
  encodeDescriptor,
  fillFrame,
  FRAME_HASH_BYTES,
  FrameBuilder,
  framesOf,
  majority,
  parseFrame
} from '../src/chain/index.js'
import { NumberedSalts } from './salts.js'
import type { Frame } from '../src/chain/index.js'
import type { ReadEvent } from '../src/protocols/read/service.js'

/** What is done to the records of a frame. Each result is a valid frame in the place of the true one. */
const EDITS = {
  change: ([first, ...rest]: Uint8Array[]) => [changed(first!), ...rest],
  insert: (blocks: Uint8Array[]) => [changed(blocks[0]!), ...blocks],
  omit: (blocks: Uint8Array[]) => blocks.slice(1),
  reorder: (blocks: Uint8Array[]) => blocks.toReversed()
}

/**
 * What becomes of the evidence around the frames:
 * - `kept`: the true certificate and anchors are sent
 * - `withheld`: a sealed segment is presented as open
 * - `true ending`: the last frame of each part is the true one, so its hash and its anchor are right
 * - `own shard`: the descriptor names the forger as the only shard
 */
const DISGUISES = ['kept', 'withheld', 'true ending', 'own shard'] as const

export interface Forgery {
  readonly edit: keyof typeof EDITS
  readonly disguise: typeof DISGUISES[number]
}

export const FORGERIES: readonly Forgery[] = (Object.keys(EDITS) as Array<Forgery['edit']>)
  .flatMap(edit => DISGUISES.map(disguise => ({ edit, disguise })))

/** Forges the events of one answer. */
export class Forger {
  /** true once it has returned an event that isn't true */
  hasLied = false
  readonly #peerId: string
  readonly #forgery: Forgery
  readonly #onlyAsMinority: boolean
  #isActive = false
  /** the block at a read's position stays, because a token may name it */
  #after = 0
  /** the last frame of the forged chain, once that differs */
  #last: Pick<Frame, 'end' | 'lastHash'> | undefined

  /** @param onlyAsMinority - tell the truth about segments whose other shards are no majority */
  constructor (peerId: string, forgery: Forgery, onlyAsMinority = false) {
    this.#peerId = peerId
    this.#forgery = forgery
    this.#onlyAsMinority = onlyAsMinority
  }

  forge (event: ReadEvent): ReadEvent {
    if (event.type === 'segment') {
      return this.#segment(event)
    }
    if (!this.#isActive) {
      return event
    }
    if (event.type === 'hashes') {
      this.hasLied = true
      return { ...event, bytes: event.bytes.map((byte, at) => at % FRAME_HASH_BYTES === 8 ? byte ^ 1 : byte) }
    }

    return event.type === 'frames' ? { ...event, bytes: this.#frames(event.bytes), ahead: undefined } : event
  }

  #segment (event: Extract<ReadEvent, { type: 'segment' }>): ReadEvent {
    const descriptor = decodeDescriptor(event.descriptorBytes)
    const others = descriptor.shards.filter(({ peerId }) => peerId !== this.#peerId)
    this.#isActive = !this.#onlyAsMinority || others.length >= majority(descriptor.shards.length)
    this.#after = event.height === descriptor.baseHeight ? event.height - 1 : event.height
    const { disguise } = this.#forgery
    if (!this.#isActive || disguise === 'kept' || disguise === 'true ending') {
      return event
    }
    const shards = [{ ...descriptor.shards[0]!, peerId: this.#peerId }]
    this.hasLied = disguise === 'own shard'

    return {
      ...event,
      certificate: undefined,
      descriptorBytes: this.hasLied ? encodeDescriptor({ ...descriptor, shards, master: 0 }) : event.descriptorBytes
    }
  }

  #frames (bytes: Uint8Array): Uint8Array {
    const frames = [...framesOf(bytes)]
    const ending = this.#forgery.disguise === 'true ending' ? frames.splice(-1) : []
    const forged = frames.flatMap(frame => this.#frame(frame))

    // a part without frames would be noticed by any reader
    return forged.length === 0 ? bytes : concat([...forged, ...ending].map(({ bytes }) => bytes))
  }

  #frame (frame: Frame): Frame[] {
    const isTarget = this.#last == null && frame.kind === BlockKind.data && frame.height > this.#after
    if (!isTarget && this.#last == null) {
      return [frame]
    }
    const { end: height, lastHash: prevHash } = this.#last ??= { end: frame.height, lastHash: frame.prevHash }
    const forged = isTarget
      ? frameOf(EDITS[this.#forgery.edit]([...frame.data()]))
      : parseFrame(Uint8Array.from(frame.bytes))
    this.hasLied = true
    if (forged == null) {
      return []
    }
    fillFrame(forged, { height, prevHash, timestamp: frame.timestamp })
    this.#last = forged

    return [forged]
  }
}

/** Changes the last byte, which is part of the value in a record too. */
function changed (data: Uint8Array): Uint8Array {
  return Uint8Array.from(data, (byte, at) => at === data.length - 1 ? byte ^ 1 : byte)
}

function frameOf (blocks: readonly Uint8Array[]): Frame | undefined {
  const builder = new FrameBuilder({ kind: BlockKind.data, clock: new NumberedSalts() })
  blocks.forEach(data => {
    builder.add(data)
  })

  return blocks.length === 0 ? undefined : builder.finish()
}
