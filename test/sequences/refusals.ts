/** The reasons for which one feature may refuse another. Any other error fails a sequence. */
import type { Shape } from './model.js'
import type { Operation } from './operations.js'

export interface Refusal {
  /** its label in docs/reference/feature-pairs.md */
  readonly label: string
  readonly of: ReadonlyArray<Operation['op']>
  readonly when: (shape: Shape) => boolean
  /** matches the error's name and message, including the remedy */
  readonly error: RegExp
}

const TABLE_OPERATIONS = ['put', 'delete', 'transfer', 'compact', 'age', 'decide', 'eraseWhere', 'chat'] as const

export const REFUSALS: readonly Refusal[] = [
  {
    label: 'locked',
    of: ['append', 'deliver', 'sign', 'transaction', 'grow', 'trim', 'replicate', ...TABLE_OPERATIONS],
    when: ({ isLocked }) => isLocked,
    error: /^StreamLockedError/
  },
  {
    label: 'locked',
    of: ['produce', 'reassign'],
    when: ({ isLocked }) => isLocked,
    error: /Kafka's error policyViolation|has reset the connection of a producer with acks=0/
  },
  {
    label: 'locked',
    of: ['post', 'chat'],
    when: ({ isLocked }) => isLocked,
    error: /HTTP status 409: .*StreamLockedError/
  },
  {
    label: 'keys',
    of: ['grow'],
    when: ({ isIndexed }) => isIndexed,
    error: /can't get more partitions, because it has a key index.*catenary pipe/
  },
  {
    label: 'keys',
    of: TABLE_OPERATIONS,
    when: ({ isGrown }) => isGrown,
    error: /can't have a key index, because partitions were added.*catenary pipe/
  },
  {
    label: 'history',
    of: ['archive'],
    when: ({ isCompacted }) => isCompacted,
    error: /can't be archived with compaction.*catenary pipe/
  },
  {
    label: 'history',
    of: ['compact', 'age'],
    when: ({ isArchived }) => isArchived,
    error: /can't be compacted, because it has archived segments.*catenary pipe/
  },
  {
    label: 'replaced',
    of: ['compact', 'age', 'decide', 'eraseWhere', 'chat'],
    when: ({ isCompacted, hasIndexedHeaders }) => isCompacted || hasIndexedHeaders,
    error: /can't have both indexedHeaders and compact.*Turn one of them off/
  },
  {
    label: 'conditions',
    of: ['transfer'],
    when: ({ partitions }) => partitions > 1,
    error: /^InvalidArgumentError.*one partition/
  }
]
