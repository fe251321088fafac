import { multiaddr } from '@multiformats/multiaddr'
import { Cancellation } from '../base/abort.js'
import { retry } from '../base/retry.js'
import { withDeadline } from '../base/deadline.js'
import { ClosedError, ClusterUnavailableError } from '../base/errors.js'
import type { Libp2p } from '@libp2p/interface'
import type { BackoffOptions } from '../base/backoff.js'
import type { Clock } from '../base/clock.js'

/** how long to wait for other addresses once a node has answered at one, in ms */
const GRACE_MS = 250

export interface IdentifyOptions {
  readonly clock: Clock
  readonly backoff?: BackoffOptions | undefined
  /** how long to keep trying while no node answers, in ms */
  readonly deadlineMs: number
  readonly signal?: AbortSignal | undefined
}

/** Connects to an address that doesn't name a peer, and returns the id of the node that answers there. */
export async function identifyPeer (
  libp2p: Pick<Libp2p, 'dial'>,
  address: string,
  signal: AbortSignal
): Promise<string> {
  return (await libp2p.dial(multiaddr(address), { signal })).remotePeer.toString()
}

/**
 * Connects to addresses that don't name a peer, and adds the id of the node that answers there to each. Waits until one
 * node answers; an address where none does is left out.
 *
 * @throws {ClusterUnavailableError} naming each address and why it failed, if no node answers
 */
export async function identifyPeers (
  libp2p: Pick<Libp2p, 'dial'>,
  addresses: readonly string[],
  { clock, backoff, deadlineMs, signal }: IdentifyOptions
): Promise<string[]> {
  const found: string[] = []
  const failures = new Map<string, string>()
  const identify = async (address: string, signal: AbortSignal): Promise<void> => {
    const peerId = await retry(async () => await identifyPeer(libp2p, address, signal), {
      ...backoff,
      clock,
      signal,
      onFailure: err => failures.set(address, `${address}: ${(err as Error).message}`)
    })
    found.push(`${address}/p2p/${peerId}`)
  }
  const late = (): Error =>
    new ClusterUnavailableError(
      'be reached',
      addresses,
      addresses.map(address => failures.get(address) ?? `${address} has not answered yet`)
    )

  return await withDeadline(clock, deadlineMs, { signal, late }, async signal => {
    const asking = new Cancellation(signal)
    try {
      const identified = addresses.map(async address => {
        await identify(address, asking.signal)
      })
      await Promise.any(identified)
      const disarm = clock.after(GRACE_MS, () => {
        asking.abort(new ClosedError('another address has answered'))
      })
      await Promise.allSettled(identified)
      disarm()
      return found
    } finally {
      asking.abort(new ClosedError('another address has answered'))
    }
  })
}
