/** Pairs a protocol with its service, for the network and for the node's own client. */
import { localCalls, serveCalls } from '../protocols/wire/calls.js'
import { serveStreaming } from '../protocols/wire/streaming-rpc.js'
import type { Calls, Dialer, Guard, Service } from '../protocols/wire/calls.js'
import type { Gate } from '../protocols/wire/gate.js'
import type { BidiStream, Listen } from '../protocols/wire/streaming-rpc.js'

export interface Served {
  /** the protocol's id */
  readonly protocol: string
  /** Serves other nodes and clients. */
  serve(gate: Gate, guard: Guard): Promise<void>
  /**
   * Returns an object that calls the service in this process, without the network. Only protocols of unary calls have
   * this method.
   */
  dialer?(self: string, guard: Guard): object
  /** the service of a bidirectional stream */
  readonly answers?: Answers<never, unknown, never>
}

/**
 * The service of a bidirectional stream. It yields the events for a request, and calls `listen` to receive the caller's
 * further messages.
 */
export type Answers<Request, Event, Message> = (
  request: Request,
  caller: string,
  signal: AbortSignal,
  listen: Listen<Message>
) => AsyncIterable<Event>

/** Returns a protocol of unary calls with its service. Permissions are checked before the service is called. */
export function served<Q, A> (table: Calls<Q, A>, service: NoInfer<Service<Q, A>>): Served {
  return {
    protocol: table.protocol,
    serve: async (gate, guard) => await serveCalls(gate, table, service, guard),
    dialer: (self, guard): Dialer<Q, A> => localCalls(table, service, self, guard)
  }
}

/** Returns a bidirectional stream with its service, which checks the caller's permission itself. */
export function servedStream<Request, Event, Message> (
  definition: BidiStream<Request, Event, Message>,
  answers: NoInfer<Answers<Request, Event, Message>>
): Served {
  return {
    protocol: definition.protocol,
    serve: async gate => await serveStreaming(gate, definition, answers),
    answers: answers as Answers<never, unknown, never>
  }
}
