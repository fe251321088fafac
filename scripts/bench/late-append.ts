import { FrameBuilder, FRAME_BYTES_MAX } from '../../src/chain/index.js'
import { AckedBatch } from '../../src/api/surface.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { dialAppend } from '../../src/protocols/append/dialer.js'
import { Libp2pNetwork } from '../../src/protocols/wire/network.js'
import { encodeLine } from '../stress/nemesis/line.js'
import type { TestnetNode } from '../../src/cli/testnet/testnet.js'
import type { Stream } from '../../src/api/surface.js'
import type { Host } from '../../src/transport/host.js'
import type { AppendSession } from '../../src/protocols/append/service.js'
import type { PlacedLine } from '../stress/nemesis/line-checker.js'

const DIAL_TIMEOUT_MS = 5_000
let count = 0

/**
 * Sends an append to one node only, regardless of the outcome, like a client that doesn't know about a new master.
 */
export class LateAppend {
  /** if the node acknowledged it */
  ack: PlacedLine | undefined
  readonly #host: Host
  readonly #session: AppendSession
  readonly #stream: Stream
  readonly #node: TestnetNode
  readonly #writer = `late-${++count}`
  #sent: Promise<void> = Promise.resolve()

  private constructor (host: Host, session: AppendSession, stream: Stream, node: TestnetNode) {
    this.#host = host
    this.#session = session
    this.#stream = stream
    this.#node = node
  }

  /** Connects, before the node is stalled. */
  static async start (stream: Stream, node: TestnetNode): Promise<LateAppend> {
    const host = await createClientHost()
    await host.start()
    try {
      return new LateAppend(
        host,
        await dialAppend(new Libp2pNetwork(host.libp2p), node, AbortSignal.timeout(DIAL_TIMEOUT_MS)),
        stream,
        node
      )
    } catch (err) {
      await host.stop()
      throw err
    }
  }

  send (): void {
    const builder = new FrameBuilder({ bytesMax: FRAME_BYTES_MAX })
    builder.add(encodeLine(this.#writer, 1))
    const frame = builder.finish()
    this.#sent = this.#session.append({
      stream: this.#stream.id,
      frame,
      ack: 'quorum',
      follows: 0,
      producerName: '',
      ackTimeoutMs: DIAL_TIMEOUT_MS
    }).then(ack => {
      const { height, token } = new AckedBatch(frame, ack, false, this.#node.peerId).result(0)
      this.ack = { writer: this.#writer, sequence: 1, height, token }
    }, () => {
      // refused, or the connection is gone: not acknowledged, which is all that is asked here
    })
  }

  /** Resolves once the node has answered, or can no longer answer. */
  async settled (): Promise<void> {
    await this.#sent
  }

  async stop (): Promise<void> {
    await this.#host.stop()
  }
}
