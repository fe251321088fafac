import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ClientContext } from './client-context.js'

/**
 * Runs a read-only call that any node can answer.
 *
 * @param what - describes the call for the error message "no node could …", such as "list the users"
 */
export async function askAnyNode<T> (
  { calls, router }: Pick<ClientContext, 'calls' | 'router'>,
  what: string,
  signal: AbortSignal | undefined,
  request: (peer: PeerAddresses, signal: AbortSignal) => Promise<T>
): Promise<T> {
  return await calls.run(signal, async signal => await router.call({ anyNodeTo: what }, request, { signal }))
}
