/** Counts the messages that the processes of a simulation send to each other. */
import { decodeReplicate } from '../../src/protocols/replicate/codec.js'
import { MessageDecoder } from '../../src/protocols/wire/message-decoder.js'
import { SimStream } from '../simulation/node/sim-stream.js'

const MESSAGE_BYTES_MAX = 64 * 1024 * 1024

export interface CountedMessage {
  readonly from: string
  readonly to: string
  readonly protocol: string
  readonly bytes: Uint8Array
}

/** Returns the messages that are sent during some work, without the heartbeats, which flow whatever happens. */
export async function messagesDuring (work: () => Promise<unknown>): Promise<CountedMessage[]> {
  const messages: CountedMessage[] = []
  const decoders = new WeakMap<SimStream, MessageDecoder>()
  const { send } = Object.getOwnPropertyDescriptors(SimStream.prototype)
  SimStream.prototype.send = function (data) {
    const { host, peer, protocol } = this
    const decoder = decoders.get(this) ?? new MessageDecoder(MESSAGE_BYTES_MAX)
    decoders.set(this, decoder)
    decoder.feed(Buffer.from(data.subarray()), message => {
      if (!protocol.startsWith('/catenary/replicate/') || decodeReplicate(message).type !== 'heartbeat') {
        messages.push({ from: host.peerId, to: peer!.host.peerId, protocol, bytes: message })
      }
    })
    return send.value!.call(this, data)
  }
  try {
    await work()
  } finally {
    Object.defineProperties(SimStream.prototype, { send })
  }

  return messages
}
