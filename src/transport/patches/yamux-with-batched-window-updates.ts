/**
 * Yamux that doesn't answer every message with a window update. `@libp2p/yamux` does, and each update costs both sides
 * a write, a wake-up and a TLS record: for small messages, as much work as the messages. The protocol on the wire is
 * the same (docs/decisions/tunings.md#network).
 *
 * A stream whose update can't be sent, because its connection has just closed, is aborted. In `@libp2p/yamux` nothing
 * handles that error if the update is the one that opens the stream, which ends the process.
 *
 * A stream also takes back unread bytes after the peer has closed its half. Otherwise libp2p resets a stream whose
 * protocol, request and half-close arrived before the connection was set up
 * (findings/libp2p-resets-early-request.sh).
 */
import { yamux } from '@libp2p/yamux'
import { StreamState } from '@libp2p/yamux/stream'
import { withPrivateMembers } from './private-members.js'
import { reportProgress } from './yamux-progress.js'
import type { Stream, StreamMuxerFactory } from '@libp2p/interface'

/** part of a stream's present window that may arrive without an update: so small that no sender ever waits for it */
const UNANSWERED = 1 / 8
/** A window needs no update while it has this much left: twice what a sender has in flight. */
const AMPLE_BYTES = 8 * 1024 * 1024

/** The properties of that muxer's streams that aren't in their interface. */
interface WindowedStream {
  readonly state: StreamState
  readonly recvWindow: number
  readonly recvWindowCapacity: number
  sendWindowUpdate(): void
  abort(err: Error): void
}

/** The method with which that muxer creates streams in either direction. */
interface StreamMaker {
  _newStream(...how: unknown[]): unknown
}

export function yamuxWithBatchedWindowUpdates (init: Parameters<typeof yamux>[0]): () => StreamMuxerFactory {
  const make = yamux(init)

  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = connection => {
      const muxer = createStreamMuxer(connection)
      const maker = withPrivateMembers<StreamMaker>("yamux's muxer", muxer, { _newStream: 'function' })
      const newStream = maker._newStream.bind(muxer)
      maker._newStream = (...how) => sparing(takingBack(newStream(...how) as Stream))
      reportProgress(muxer)

      return muxer
    }

    return factory
  }
}

function takingBack (stream: Stream): Stream {
  const unshift = stream.unshift.bind(stream)
  stream.unshift = data => {
    if (stream.status === 'open' && stream.remoteWriteStatus === 'closed') {
      // it is closed again once these bytes are delivered
      stream.readStatus = 'readable'
    }
    unshift(data)
  }

  return stream
}

function sparing (created: unknown): WindowedStream {
  const stream = withPrivateMembers<WindowedStream>("yamux's stream", created, {
    state: 'number',
    recvWindow: 'number',
    recvWindowCapacity: 'number',
    sendWindowUpdate: 'function',
    abort: 'function'
  })
  const sendWindowUpdate = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const isDue = stream.recvWindowCapacity <= Math.min(AMPLE_BYTES, stream.recvWindow * (1 - UNANSWERED))
    // before a stream is established, its updates carry the flags that open it
    if (isDue || stream.state !== StreamState.Established) {
      try {
        sendWindowUpdate()
      } catch (err) {
        stream.abort(err as Error)
      }
    }
  }

  return stream
}
