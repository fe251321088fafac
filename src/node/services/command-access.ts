/** What a node checks about a command besides the catalog's own checks: whether an ACL denies it, and its quota. */
import { ALL } from '../../access/rules.js'
import { hashToId } from '../../chain/index.js'
import { passwordKey } from '../../cluster/state/users.js'
import type { Access } from '../../access/access.js'
import type { Right } from '../../access/rights.js'
import type { CatalogChange, StreamId } from '../../chain/index.js'
import type { UserQuota } from '../../chain/pb/catalog.pb.js'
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

type Catalog = Pick<CatalogActor, 'rules' | 'users'>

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
  if ((granted ?? revoked ?? streamListed ?? aclsChanged ?? usersChanged?.passwords[0]) != null) {
    access.demandUndenied(author, sender, 'changeAccess', { name: ALL })
  }
  if (usersChanged?.quotas[0] != null) {
    access.demandUndenied(author, sender, 'changeQuotas', { name: ALL })
  }
  if (granted != null) {
    access.demandMayPassOn(author, { name: granted.pattern })
  }
  if (streamListed != null && !takesAccessAway(catalog, change)) {
    access.demandMayPassOn(author, { stream: idOf(streamListed.streamId) })
  }
}

/**
 * Returns true if a valid command takes some access away, and does nothing else. No quota refuses such a command. A
 * client can't flood the catalog with them, because it can only take away what was given, and DENYs have a limit.
 */
export function takesAccessAway ({ rules, users }: Catalog, change: CatalogChange): boolean {
  const { revoked, streamListed, aclsChanged, usersChanged } = change
  if (aclsChanged != null) {
    const { added, removed } = aclsChanged
    return added.length + removed.length > 0 && added.every(acl => acl.isDenial === true && !rules.acls.has(acl)) &&
      removed.every(acl => acl.isDenial !== true && rules.acls.has(acl))
  }
  if (usersChanged != null) {
    const { passwords, quotas } = usersChanged
    // Removing a user deletes its quotas together with its passwords.
    const isOfRemovedUser = ({ user, producerByteRate, consumerByteRate }: UserQuota): boolean =>
      producerByteRate === 0 && consumerByteRate === 0 && passwords.some(password => password.user === user)
    return quotas.every(isOfRemovedUser) && passwords.every(({ encrypted }) => encrypted.length === 0) &&
      passwords.some(password => users.passwords.has(passwordKey(password)))
  }
  if (streamListed != null) {
    const own = rules.lists.get(idOf(streamListed.streamId))
    const lists = (['writers', 'readers', 'admins'] as const).map(list => {
      const before = own?.[list] ?? []
      return { before, after: streamListed[list]?.peers ?? before }
    })
    return lists.some(({ before, after }) => after.length < before.length) &&
      lists.every(({ before, after }) => after.length <= before.length && after.every(peer => before.includes(peer)))
  }

  return revoked != null
}

function idOf (stream: Uint8Array | StreamId): StreamId {
  return typeof stream === 'string' ? stream : hashToId(stream)
}
