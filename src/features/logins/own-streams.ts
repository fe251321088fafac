/** Which rights the clients of a gateway have on the streams that they have created. */
import { ANONYMOUS, isUserId } from '../../access/users.js'
import type { Asked } from '../../access/rights.js'
import type { CatalogActor, NamedStream } from '../../cluster/catalog.js'

/** Returns the admins of a stream that a client creates. Only a client that has logged in with a key is its admin. */
export function adminsFor (creator: string): string[] {
  return creator === ANONYMOUS || isUserId(creator) ? [] : [creator]
}

/**
 * Returns the object of a permission check for a whole stream. Anonymous clients count as the admins of a stream that
 * one of them has created, for as long as they may create a stream of that name.
 */
export function askedOf (catalog: Pick<CatalogActor, 'rules'>, peer: string, whole: NamedStream): Asked {
  const { stream, name, genesis } = whole
  const isOwn = peer === ANONYMOUS && genesis.creator === peer && catalog.rules.lists.get(stream)?.admins.length === 0

  return { stream, name, isOwn }
}
