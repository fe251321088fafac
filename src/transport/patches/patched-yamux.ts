/**
 * Yamux with two fixes. The protocol on the wire is the same.
 *
 * A stream whose window update can't be sent, because its connection has just closed, is aborted. In `@libp2p/yamux`
 * nothing handles that error if the update is the one that opens the stream, which ends the process.
 *
 * A stream also takes back unread bytes after the peer has closed its half. Otherwise libp2p resets a stream whose
 * protocol, request and half-close arrived before the connection was set up
 * (findings/libp2p-resets-early-request.sh).
 */
import { yamux } from '@libp2p/yamux'
import { withPrivateMembers } from './private-members.js'
import { reportProgress } from './yamux-progress.js'
import type { Stream, StreamMuxerFactory } from '@libp2p/interface'

/** The properties of that muxer's streams that aren't in their interface. */
interface WindowedStream {
  sendWindowUpdate(): void
  abort(err: Error): void
}

/** The method with which that muxer creates streams in either direction. */
interface StreamMaker {
  _newStream(...how: unknown[]): unknown
}

export function patchedYamux (init: Parameters<typeof yamux>[0]): () => StreamMuxerFactory {
  const make = yamux(init)

  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = connection => {
      const muxer = createStreamMuxer(connection)
      const maker = withPrivateMembers<StreamMaker>("yamux's muxer", muxer, { _newStream: 'function' })
      const newStream = maker._newStream.bind(muxer)
      maker._newStream = (...how) => abortingOnFailure(takingBack(newStream(...how) as Stream))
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

function abortingOnFailure (created: unknown): WindowedStream {
  const stream = withPrivateMembers<WindowedStream>("yamux's stream", created, {
    sendWindowUpdate: 'function',
    abort: 'function'
  })
  const sendWindowUpdate = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    try {
      sendWindowUpdate()
    } catch (err) {
      stream.abort(err as Error)
    }
  }

  return stream
}
