import type { Tracer } from '../base/tracer.js'
import type { Signer, VerifySignature } from '../chain/index.js'
import type { AdminDialer } from '../protocols/admin/calls.js'
import type { AppendSession } from '../protocols/append/service.js'
import type { DirectoryDialer } from '../protocols/directory/calls.js'
import type { ObserveDialer } from '../protocols/observe/calls.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ReadEvent, ReadRequest } from '../protocols/read/service.js'
import type { RecoverDialer } from '../protocols/recover/calls.js'
import type { Calls, Dialer } from '../protocols/wire/calls.js'
import type { BidiStream } from '../protocols/wire/streaming-rpc.js'

/**
 * Connects a client to nodes: the core's calls, appends and reads, and any protocol of a feature. For a client that
 * runs inside a node, that node answers in-process. A peer without addresses may still be reachable, because the
 * transport may know its addresses.
 *
 * Every call ends when its signal aborts, with the signal's reason. Errors that a node reports arrive as the classes of
 * `errors.ts`; transport failures (refused, reset, unreachable) may be any `Error`.
 */
export interface NodeConnector extends DirectoryDialer, AdminDialer, ObserveDialer, RecoverDialer {
  /** the client's identity */
  readonly peerId: string
  /** signs the client's commands with the key of `peerId` */
  readonly signer: Signer
  /** verifies the signatures of copies */
  readonly verify: VerifySignature
  /** traces writes @default no traces */
  readonly tracer?: Tracer
  /**
   * true if a request that no node can answer fails immediately. A node sets this, because its own callers retry
   * @default false
   */
  readonly asksOnce?: boolean
  /** returns the nodes that the connector currently knows of, without sending a request */
  readonly nodes?: () => readonly PeerAddresses[]
  /** registers the function that the connector calls when it has found nodes, or their new addresses */
  readonly onNodes?: (learn: (nodes: readonly PeerAddresses[]) => void) => void

  /**
   * Returns true if the peer is this process itself. Its append sessions modify the memory that they receive, so the
   * client has to pass them copies.
   */
  isLocal(peerId: string): boolean

  /** Opens an append session, which all streams of a client share. Closing it rejects its pending appends. */
  appendSession(peer: PeerAddresses, signal: AbortSignal): Promise<AppendSession>
  /** Reads batches. Ending the iteration early ends the read at the node. */
  read(peer: PeerAddresses, request: ReadRequest, signal: AbortSignal): AsyncIterable<ReadEvent>
  /** Returns an object with one method for each call of a protocol. */
  dialer<Q, A>(protocol: Calls<Q, A>): Dialer<Q, A>
  /**
   * Opens a libp2p stream for a protocol, and yields the node's events until the iteration ends. Calls `onOpen` with
   * the function that sends messages to the node.
   */
  subscribe<Request, Event, Message>(
    protocol: BidiStream<Request, Event, Message>,
    peer: PeerAddresses,
    request: Request,
    signal: AbortSignal,
    onOpen: (say: (message: Message) => void) => void
  ): AsyncIterable<Event>
  /** Closes all connections, gracefully until the signal aborts. Afterwards nothing keeps the process alive. */
  close(signal?: AbortSignal): Promise<void>
}
