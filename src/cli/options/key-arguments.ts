/** How the command line accepts and shows keys by their names. */
import { systemClock } from '../../base/clock.js'
import { withDeadline } from '../../base/deadline.js'
import { CatenaryError, DeadlineError } from '../../base/errors.js'
import { isNodeName } from '../../chain/index.js'
import { UsageError } from '../syntax/usage-error.js'
import type { ClusterContext } from '../command.js'

/** how long a command waits for names that it only shows, in ms */
const NAMES_TIMEOUT_MS = 3_000

export type KeyContext = Pick<ClusterContext, 'client' | 'terminal' | 'output'>

/**
 * Returns the peer id for a key's name. Returns any other subject, such as a peer id or a key group, unchanged.
 *
 * @throws {UsageError} if no key has the name
 */
export async function resolveKey (text: string, { client, terminal, output }: KeyContext): Promise<string> {
  if (!isNodeName(text)) {
    return text
  }
  const peerId = await client.access.keyNamed(text, { signal: terminal.interrupt })
  if (peerId == null) {
    throw new UsageError(`no key has the name ${text}. Give a peer id, or a name from: catenary key list`)
  }
  output.keyNames.set(peerId, text)

  return peerId
}

/** Calls {@link resolveKey} for each text. */
export async function resolveKeys (texts: readonly string[], context: KeyContext): Promise<string[]> {
  const resolved: string[] = []
  for (const text of texts) {
    resolved.push(await resolveKey(text, context))
  }

  return resolved
}

/** Lets the output show the names of keys. If they are unavailable, it shows only peer ids. */
export async function learnKeyNames ({ client, terminal, output }: KeyContext): Promise<void> {
  if (output.isJson) {
    return
  }
  const limits = { signal: terminal.interrupt, late: () => new DeadlineError('no node has listed the names of keys') }
  try {
    const names = await withDeadline(
      systemClock,
      NAMES_TIMEOUT_MS,
      limits,
      async signal => await client.access.keyNames({ signal })
    )
    names.forEach((name, peerId) => output.keyNames.set(peerId, name))
  } catch (err) {
    if (!(err instanceof CatenaryError)) {
      throw err
    }
  }
}
