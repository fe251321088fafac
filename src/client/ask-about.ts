import type { ClientContext } from './client-context.js'

/**
 * Runs a read-only call, and repeats its work until it succeeds or the client's deadline is near.
 *
 * @param subject - the stream's name or id, or the token, that the `StreamUnavailableError` names at the deadline
 */
export async function askAbout<T> (
  { calls, metadata, router }: Pick<ClientContext, 'calls' | 'metadata' | 'router'>,
  subject: string,
  signal: AbortSignal | undefined,
  work: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  return calls.run(signal, async signal => router.complete(signal, () => metadata.unavailable(subject), work))
}
