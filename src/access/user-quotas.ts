/** Kafka's quotas, which are set for users, for client ids, or for both. Finds the quota that applies to a client. */
import { ANONYMOUS, ANONYMOUS_NAME, isUserId, USER_NAME_BYTES_MAX, USER_PREFIX, userId, USERS } from './users.js'
import type { UserQuota } from '../chain/pb/catalog.pb.js'

/** the client id of a quota that is the default for all client ids */
export const DEFAULT_CLIENT_ID = ''
/** the maximum size of the client id that a quota names, in bytes */
export const CLIENT_ID_BYTES_MAX = USER_NAME_BYTES_MAX

/** stands for the user in the key of a quota that all users share */
const SHARED = '*'
/** Kafka's quotas treat the clients that don't log in as one user. */
const ANONYMOUS_USER = userId(ANONYMOUS_NAME)

export type RateName = 'producerByteRate' | 'consumerByteRate'

/** A Kafka client, as far as its quotas depend on it. */
export interface RatedClient {
  readonly peer: string
  /** the client's name in errors */
  readonly principal: string
  readonly clientId: string
}

export interface ClientRate {
  readonly bytesPerSecond: number
  /** names the clients that share the rate */
  readonly subject: string
}

/** Returns the key of a quota in the catalog. Without a client id, it is the user's peer id, or {@link USERS}. */
export function quotaKey ({ user, clientId, isShared }: UserQuota): string {
  if (isShared === true) {
    return keyOf(SHARED, clientId)
  }

  return keyOf(user == null ? USERS : userId(user), clientId)
}

/** Returns a client's id, cut so that it takes little memory, but is still longer than any id that a quota names. */
export function shortClientId ({ clientId }: RatedClient): string {
  return clientId.slice(0, CLIENT_ID_BYTES_MAX + 1)
}

/**
 * Returns the rate of the most specific quota that covers a client, in Kafka's order: the user's own quotas, then the
 * defaults for users, and then the quotas that all users share. Within each of these, the quota for the client's id
 * comes first, then the default for client ids, and then the quota without a client id.
 */
export function findClientRate (
  quotas: ReadonlyMap<string, UserQuota>,
  client: RatedClient,
  rate: RateName
): ClientRate | undefined {
  const clientId = shortClientId(client)
  const isAnonymous = client.peer === ANONYMOUS
  const user = isAnonymous ? ANONYMOUS_USER : client.peer
  const principal = isAnonymous ? USER_PREFIX + ANONYMOUS_NAME : client.principal
  const owners = isUserId(user) ? [user, USERS, SHARED] : [SHARED]
  for (const owner of owners) {
    const ofClientId = quotas.get(keyOf(owner, clientId))?.[rate] ?? quotas.get(keyOf(owner, DEFAULT_CLIENT_ID))?.[rate]
    if (ofClientId != null) {
      const named = `client id ${JSON.stringify(clientId)}`
      return { bytesPerSecond: ofClientId, subject: owner === SHARED ? named : `${named} of ${principal}` }
    }
    const ofUser = quotas.get(owner)?.[rate]
    if (ofUser != null) {
      return { bytesPerSecond: ofUser, subject: principal }
    }
  }

  return undefined
}

function keyOf (owner: string, clientId: string | undefined): string {
  return clientId == null ? owner : `${owner} ${clientId}`
}
