/** What a node checks about a command besides the catalog's own checks: whether an ACL denies it. */
import { ALL } from '../../access/rules.js'
import { kindOf } from '../../chain/index.js'
import { LISTED } from '../../cluster/state/access.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { erasures } from '../../cluster/state/erasures.js'
import { idOf, takesAccessAway } from '../../cluster/state/revocations.js'
import type { Access } from '../../access/access.js'
import type { Right } from '../../access/rights.js'
import type { CatalogChange, Settings } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'

/** the rights whose DENY stops a command about one stream */
const ON_A_STREAM = {
  streamRemoved: 'remove',
  streamRestored: 'restore',
  partitionsAllowed: 'grow',
  shardsAssigned: 'reassign',
  lockOrdered: 'lock',
  erasureRequested: 'erase',
  kafkaConfigsSet: 'configure',
  streamArchiving: 'configure'
} as const satisfies { readonly [Name in keyof CatalogChange]?: Right }

type Catalog = Pick<CatalogActor, 'rules' | 'state' | 'users'>

/**
 * Checks that no ACL denies a valid command to its author.
 *
 * @param sender - the peer that has sent the command
 * @throws {NotAllowedError} naming the ACL
 */
export function demandUndenied (
  { access, catalog }: { readonly access: Access, readonly catalog: Catalog },
  change: CatalogChange,
  author: string,
  sender: string
): void {
  const { granted, streamListed, streamRestored, revoked, aclsChanged, usersChanged, kafkaStartsMoved } = change
  for (const [name, right] of Object.entries(ON_A_STREAM)) {
    const streamId = change[name as keyof typeof ON_A_STREAM]?.streamId
    if (streamId != null) {
      const asked = streamRestored?.name == null ? { stream: idOf(streamId) } : { name: streamRestored.name }
      access.demandUndenied(author, sender, right, asked)
    }
  }
  for (const { streamId } of kafkaStartsMoved?.starts ?? []) {
    access.demandUndenied(author, sender, 'removeRecords', { stream: idOf(streamId) })
  }
  if (change.erasureCanceled != null) {
    const { stream } = partOf(catalog.state, erasures).all.get(change.erasureCanceled.erasure)!
    access.demandUndenied(author, sender, 'erase', { stream })
  }
  if ((granted ?? revoked ?? streamListed ?? aclsChanged ?? usersChanged?.passwords[0]) != null) {
    access.demandUndenied(author, sender, 'changeAccess', { name: ALL })
  }
  if (usersChanged?.quotas[0] != null) {
    access.demandUndenied(author, sender, 'changeQuotas', { name: ALL })
  }
  if (granted != null) {
    access.demandMayPassOn(author, { name: granted.pattern }, granted.rights)
  }
  if (streamListed != null && !takesAccessAway(catalog, change)) {
    const rights = Object.entries(LISTED).filter(([, list]) => streamListed[list] != null).map(([right]) => right)
    access.demandMayPassOn(author, { stream: idOf(streamListed.streamId) }, rights)
  }
  for (const acl of aclsChanged?.removed ?? []) {
    access.demandMayDelete(author, acl)
  }
  const refusal = aclsChanged?.added.map(access.allowCheckFor(author)).find(Boolean)
  if (refusal != null) {
    throw refusal
  }
}

/**
 * Checks that the lists of a new stream don't let other keys do what an ACL denies to its creator. The creator
 * could otherwise escape the DENY with a second key.
 *
 * @throws {NotAllowedError} naming the ACL
 */
export function demandListsUndenied (access: Access, settings: Settings, creator: string): void {
  const { name, writers, readers, admins } = settings
  if (kindOf(name).holds !== 'data') {
    return
  }
  for (const [right, listed] of [['read', readers], ['append', writers]] as const) {
    if ([...listed, ...admins].some(peer => peer !== creator)) {
      access.demandUndenied(creator, creator, right, { name })
    }
  }
  if (admins.some(peer => peer !== creator)) {
    access.demandMayPassOn(creator, { name }, ['admin'])
  }
}
