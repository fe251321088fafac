/** The state of the module `members`, and what its commands for nodes, cells and tickets share. */
import { InvalidArgumentError, NotAllowedError } from '../../base/errors.js'
import {
  fromText,
  isIncarnation,
  isNodeName,
  isPeerId,
  NODE_NAME_LENGTH_MAX,
  NODE_NAME_WORDS,
  NODE_ZONE_BYTES_MAX,
  toHex
} from '../../chain/index.js'
import { isOperator } from '../../access/rules.js'
import { access } from './access.js'
import { whyUnsupported } from '../../base/level.js'
import type { CatenaryError } from '../../base/errors.js'
import type { Height, Timestamp } from '../../chain/index.js'
import type { Member } from '../../base/members.js'
import type { ApplyContext } from './catalog-module.js'
import type { NodeBuild } from '../../chain/pb/catalog.pb.js'

/** maximum number of a node's addresses, and their maximum length: as in a tail record */
export const ADDRESSES_MAX = 8
export const ADDRESS_LENGTH_MAX = 400

/** A cell in the catalog. Its incarnation is empty until the genesis or the cell itself has stated it. */
export interface MemberRecord extends Member {
  /** unique among the members */
  readonly name: string
  /** unique among the members, and small: counts from 1. Kafka clients know the node by it */
  readonly number: number
  /** height of its admission; 0: it is in the genesis */
  readonly height: Height
  /** height of the command that started its drain */
  readonly draining?: Height
  /** height of the command that declared it lost */
  readonly lost?: Height
  /** peer id of the node that has joined under its name, and removes it once it has drained */
  readonly replacedBy?: string
  /** its node runs fewer cells now, so this cell drains, and the node removes it then */
  readonly isRetiring?: boolean
  /** of Catenary; empty until the node has reported it */
  readonly version: string
  /** the highest level that it supports, which is never below the cluster's */
  readonly levelMax: number
}

export interface Ticket {
  readonly key: string
  /** number of remaining admissions */
  readonly uses: number
  readonly until: Timestamp
  /** peer id of the operator who issued it; empty for a join secret's */
  readonly by: string
}

export interface MembersState {
  /** by peer id */
  readonly members: Map<string, MemberRecord>
  /** heights of removals, by peer id */
  readonly removed: Map<string, Height>
  /** the names of removed nodes until they are forgotten, by peer id */
  readonly formerNames: Map<string, string>
  /** removed nodes whose data directories were deleted, as an operator has confirmed */
  readonly forgotten: Set<string>
  /** the nodes to which removed cells belonged, by the cells' peer ids. First cells aren't listed */
  readonly formerHosts: Map<string, string>
  /** by the peer id of their key */
  readonly tickets: Map<string, Ticket>
  /** height after the last command that changed the assignment of segments */
  changedAt: Height
  /** height of the seal with which the last restore replaced all nodes */
  restoredAt?: Height | undefined
  /** height at which an operator has last confirmed that the nodes and backups are gone which a restore didn't list */
  unlistedForgottenAt?: Height | undefined
}

/** Returns the member with this name. */
export function memberNamed ({ members }: MembersState, name: string): MemberRecord | undefined {
  return [...members.values()].find(member => member.name === name)
}

/** Returns a name that no member has: the stem with the suffix, and a count if necessary. */
export function freeName (part: MembersState, stem: string, suffix = ''): string {
  for (let count = 1;; count++) {
    const end = count === 1 ? suffix : `${suffix}-${count}`
    const name = stem.slice(0, NODE_NAME_LENGTH_MAX - end.length) + end
    if (memberNamed(part, name) == null) {
      return name
    }
  }
}

/** Returns the error if the author of a command isn't an operator. */
export function checkOperator ({ author, cluster, timestamp, part }: ApplyContext): CatenaryError | undefined {
  return isOperator(part(access), author, timestamp)
    ? undefined
    : new NotAllowedError(author, 'operate', `cluster ${cluster}`)
}

/** Returns what a command states about a member, or the error if that is invalid. */
export function descriptionOf (
  peerId: string,
  { incarnation, name, zone, addresses, build }: {
    incarnation: Uint8Array,
    name: string,
    zone: string,
    addresses: readonly string[],
    build?: NodeBuild
  },
  level: number
): (Member & Partial<Pick<MemberRecord, 'version' | 'levelMax'>>) | CatenaryError {
  const hex = toHex(incarnation)
  if (!isPeerId(peerId) || !isIncarnation(hex)) {
    return new InvalidArgumentError(`invalid node ${peerId} (${hex}): expected an Ed25519 peer id and 32 hex digits`)
  }
  if (name !== '' && !isNodeName(name)) {
    return new InvalidArgumentError(`invalid name of node ${peerId}: expected ${NODE_NAME_WORDS}`)
  }
  if (
    fromText(zone).length > NODE_ZONE_BYTES_MAX || addresses.length > ADDRESSES_MAX ||
    addresses.some(address => address.length > ADDRESS_LENGTH_MAX)
  ) {
    return new InvalidArgumentError(
      `A node has a zone of at most ${NODE_ZONE_BYTES_MAX} bytes and ${ADDRESSES_MAX} addresses of ${ADDRESS_LENGTH_MAX} characters`
    )
  }

  const member = { peerId, incarnation: hex, zone, addresses }

  return build == null
    ? member
    : whyUnsupported(level, build) ?? { ...member, version: build.version, levelMax: build.levelMax }
}
