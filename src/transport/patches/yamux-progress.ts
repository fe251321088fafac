/**
 * Lets a yamux stream report the bytes of a frame while the frame is still arriving. Yamux delivers whole frames only,
 * and a frame can be as large as the stream's window, so on a slow link a stream would seem silent for seconds
 * (findings/yamux-ignores-message-size.sh).
 */
import { DISCARDED_EVENT, PROGRESS_EVENT } from '../../protocols/wire/channel.js'
import { withPrivateMembers } from './private-members.js'
import type { StreamMuxer } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

/** Progress is reported in steps of at least this many bytes. */
const STEP_BYTES = 32 * 1024
/** the offset of the stream's id in the header of a frame */
const STREAM_ID_AT = 4

interface Decoder {
  /** begins with the header of the incomplete frame */
  readonly buffer: Uint8ArrayList
  readFrame(): unknown
}

/** Dispatches a `PROGRESS_EVENT` at the muxer's streams whenever more of an incomplete frame has arrived. */
export function reportProgress (muxer: StreamMuxer): void {
  const members = withPrivateMembers<{ decoder: unknown }>("yamux's muxer", muxer, { decoder: 'object' })
  const decoder = withPrivateMembers<Decoder>("yamux's decoder", members.decoder, {
    buffer: 'object',
    readFrame: 'function'
  })
  const readFrame = decoder.readFrame.bind(decoder)
  let reportedBytes = 0

  decoder.readFrame = () => {
    const frame = readFrame()
    const newBytes = decoder.buffer.byteLength - reportedBytes
    if (frame != null) {
      reportedBytes = 0
    } else if (newBytes >= STEP_BYTES) {
      reportedBytes += newBytes
      report(muxer, String(decoder.buffer.getUint32(STREAM_ID_AT)), newBytes)
    }

    return frame
  }
}

function report ({ streams }: StreamMuxer, id: string, bytes: number): void {
  const own = streams.find(stream => stream.id === id)
  if (own != null) {
    own.dispatchEvent(new CustomEvent(PROGRESS_EVENT, { detail: bytes }))
    return
  }
  for (const stream of streams) {
    stream.dispatchEvent(new CustomEvent(DISCARDED_EVENT, { detail: bytes }))
  }
}
