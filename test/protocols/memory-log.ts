/** One stream of one segment in memory: what append and read are served from where no node is needed. */
import { bytesEqual, fillFrame, idToHash } from '../../src/chain/index.js'
import { RecordNotFoundError, StreamNotFoundError, TailMismatchError } from '../../src/base/errors.js'
import { someId } from './world.js'
import type { Frame, StreamId } from '../../src/chain/index.js'
import type { AppendAck, AppendRequest, AppendService } from '../../src/protocols/append/service.js'
import type { ReadEvent, ReadRequest, ReadService } from '../../src/protocols/read/service.js'

export class MemoryLog implements AppendService, ReadService {
  readonly stream: StreamId
  readonly frames: Frame[] = []
  /** bytes of a descriptor: opaque here */
  readonly descriptorBytes = Buffer.from('a descriptor')
  #wake: Array<() => void> = []

  constructor (stream = someId(7)) {
    this.stream = stream
  }

  get end (): number {
    return this.frames.at(-1)?.end ?? 0
  }

  async append ({ stream, frame, expectTail }: AppendRequest, _peer: string): Promise<AppendAck> {
    if (stream !== this.stream) {
      throw new StreamNotFoundError(stream)
    }
    const last = this.frames.at(-1)
    const prevHash = last?.lastHash ?? idToHash(stream)
    if (expectTail != null && (expectTail === 'empty' ? last != null : !bytesEqual(expectTail, prevHash))) {
      throw new TailMismatchError('what was expected', 'the actual tail')
    }

    fillFrame(frame, { height: this.end, timestamp: 1_700_000_000_000_000 + this.frames.length, prevHash })
    this.frames.push(frame)
    this.#wake.splice(0).forEach(wake => {
      wake()
    })

    return {
      segment: stream,
      height: frame.height,
      timestamp: frame.timestamp,
      prevHash: frame.prevHash,
      lastHash: frame.lastHash
    }
  }

  async *read (request: ReadRequest, _peer: string, signal: AbortSignal): AsyncGenerator<ReadEvent, void, undefined> {
    if (request.stream !== this.stream) {
      throw new StreamNotFoundError(request.stream)
    }
    const from = request.from.type === 'height' ? request.from.height : request.from.type === 'end' ? this.end : 0
    if (from > this.end) {
      throw new RecordNotFoundError(`height ${from}`)
    }
    yield {
      type: 'segment',
      segment: this.stream,
      number: 0,
      descriptorBytes: this.descriptorBytes,
      height: from,
      commitEnd: this.end
    }

    let index = this.frames.findIndex(frame => frame.end > from)
    let sent = 0
    index = index === -1 ? this.frames.length : index
    while (!signal.aborted) {
      for (; index < this.frames.length; index++) {
        const frame = this.frames[index]!
        yield { type: 'frames', bytes: frame.bytes, commitEnd: this.end }
        sent += frame.end - Math.max(from, frame.height)
        if (request.limit > 0 && sent >= request.limit) {
          yield { type: 'end', reason: 'limit' }
          return
        }
      }
      if (request.waitMs === 0) {
        yield { type: 'end', reason: 'timeout' }
        return
      }
      yield { type: 'tail', commitEnd: this.end }
      await new Promise<void>(resolve => {
        this.#wake.push(resolve)
        signal.addEventListener('abort', () => {
          resolve()
        }, { once: true })
      })
    }
  }
}
