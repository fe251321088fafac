/** The options of consumer groups, and of the functions that consume from them. */
import { abortSignal, callback, flag, milliseconds, oneOf, Options, text, whole } from '../../../base/options.js'
import { STREAM_NAME_BYTES_MAX } from '../../../chain/index.js'
import { place } from '../../../client/validators.js'
import type { OptionTable } from '../../../base/options.js'
import type { GroupOrder, GroupPause } from '../rules/types.js'
import type { From } from '../../../client/validators.js'
import type { Delivery } from './delivery.js'

/**
 * The settings of a new group. An existing group keeps its settings: a member with other options logs a warning and
 * uses the group's settings. See {@link Group.update}.
 */
export interface GroupOptions {
  /**
   * `any`: the next block goes to any free member; `key`: blocks with the same key are handled one at a time, in order;
   * `strict`: all blocks are @default 'any'
   */
  readonly order?: GroupOrder | undefined
  /** the blocks of a member that is silent for longer than this, in ms, are redelivered to others @default 30000 */
  readonly sessionTimeoutMs?: number | undefined
  /** @deprecated Use `sessionTimeoutMs`. */
  readonly leaseMs?: number | undefined
  /** number of failed deliveries after which a block becomes a dead letter @default never */
  readonly maxDeliveries?: number | undefined
  /**
   * name of a stream to which dead letters are copied, each exactly once, with reason and origin, while this client is
   * a member. It is created as a stream of records if it doesn't exist. The group deletes a dead letter after it is
   * copied
   *
   * @default dead letters stay in the group until they are retried or skipped
   */
  readonly deadLetters?: string | undefined
  /**
   * position in the stream where a new group begins, such as `start`, a height, or `24h` for blocks of the last day
   * @default 'end'
   */
  readonly from?: From | undefined
}

export interface GroupChanges {
  /** as in {@link GroupOptions}, at least 1,000 */
  readonly sessionTimeoutMs?: number | undefined
  /** @deprecated Use `sessionTimeoutMs`. */
  readonly leaseMs?: number | undefined
  /** number of failed deliveries after which a block becomes a dead letter, up to 1,000; 0: never */
  readonly maxDeliveries?: number | undefined
}

/** default session timeout of a new group */
export const SESSION_TIMEOUT_MS = 30_000

export const GROUP_OPTIONS = new Options(
  'group',
  {
    order: oneOf('any', 'key', 'strict'),
    sessionTimeoutMs: milliseconds(1_000),
    leaseMs: milliseconds(1_000),
    maxDeliveries: whole(1, 1_000),
    deadLetters: text(STREAM_NAME_BYTES_MAX),
    from: place.or('end')
  } satisfies OptionTable<GroupOptions>
)

export const UPDATE_OPTIONS = new Options(
  'alter',
  {
    sessionTimeoutMs: milliseconds(1_000),
    leaseMs: milliseconds(1_000),
    maxDeliveries: whole(0, 1_000)
  } satisfies OptionTable<GroupChanges>
)

export interface ConsumeOptions {
  /** maximum number of blocks that are handled concurrently @default 1 */
  readonly concurrency?: number | undefined
  /**
   * Limit for handling a block or a batch, in ms, which `delivery.working()` restarts. After that the group may deliver
   * it to other members. If the handler returns later, the block still counts as handled unless another member has it;
   * otherwise `onError` is called @default 300000
   */
  readonly maxHandleMs?: number | undefined
  /**
   * `handled`: a block is acknowledged after its handler returns, and handled at least once. `delivered`: it is
   * acknowledged before the handler gets it, and handled at most once: if a member or its connection fails, up to
   * `concurrency` blocks are lost. Only for groups of order `any`
   * @default 'handled'
   */
  readonly ackWhen?: 'handled' | 'delivered' | undefined
  /**
   * Called with the handler's error, or with a {@link LeaseLostError} if the handler took too long: the blocks are
   * delivered again. Must not throw @default a process warning for the first error
   */
  readonly onError?: ((err: unknown, deliveries: readonly Delivery[]) => void) | undefined
  /**
   * Called with the reason when the group pauses delivery, and without an argument when it resumes; must not throw
   * @default a process warning when a pause begins
   */
  readonly onPause?: ((pause?: GroupPause) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

export interface ConsumeBatchOptions extends Pick<ConsumeOptions, 'maxHandleMs' | 'onError' | 'onPause' | 'signal'> {
  /** maximum number of blocks in a batch @default 100 */
  readonly size?: number | undefined
  /** how long a batch waits for more blocks after the first one, in ms @default 50 */
  readonly waitMs?: number | undefined
  /**
   * Allow several blocks of a key in one batch of an ordered group, in their order, for a handler that processes them
   * one after the other. The next batch arrives while this one is being acknowledged; if the acknowledgement fails,
   * another member handles both again in the same order. This is many times faster when keys repeat often @default
   * false
   */
  readonly repeatKeys?: boolean | undefined
  /**
   * Allow blocks of several partitions in one batch. Batches are fuller then, but one transaction can't acknowledge
   * them @default false
   */
  readonly mixPartitions?: boolean | undefined
}

export interface FetchOptions {
  /**
   * how long to wait for the first block, in ms; at least one second after a pause in which its reserved blocks went to
   * others @default unlimited
   */
  readonly waitMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export interface CloseGroupOptions {
  /** how long fetched blocks may still be settled, in ms @default 0 */
  readonly drainMs?: number | undefined
}

export const BLOCKS_MAX = 16_384

export const MAX_HANDLE_MS = 5 * 60_000

/** minimum wait for the first block, in ms, after others got the member's blocks and it needs new ones */
export const ANEW_MS = 1_000
/** how long blocks are delivered without a pause, in ms, before network events are processed */
export const TURN_MS = 2

const CONSUME_TABLE = {
  concurrency: whole(1, BLOCKS_MAX).or(1),
  maxHandleMs: milliseconds(1).or(MAX_HANDLE_MS),
  ackWhen: oneOf('handled', 'delivered').or('handled'),
  onError: callback<NonNullable<ConsumeOptions['onError']>>(),
  onPause: callback<NonNullable<ConsumeOptions['onPause']>>(),
  signal: abortSignal
} satisfies OptionTable<ConsumeOptions>

export const CONSUME_OPTIONS = new Options('consume', CONSUME_TABLE)

export const BATCH_OPTIONS = new Options(
  'consumeBatch',
  {
    size: whole(1, BLOCKS_MAX).or(100),
    waitMs: milliseconds(0).or(50),
    repeatKeys: flag.or(false),
    mixPartitions: flag.or(false),
    maxHandleMs: CONSUME_TABLE.maxHandleMs,
    onError: CONSUME_TABLE.onError,
    onPause: CONSUME_TABLE.onPause,
    signal: abortSignal
  } satisfies OptionTable<ConsumeBatchOptions>
)

export const FETCH_OPTIONS = new Options(
  'fetch',
  { waitMs: milliseconds(0), signal: abortSignal } satisfies OptionTable<FetchOptions>
)

export const CLOSE_OPTIONS = new Options(
  'close',
  { drainMs: milliseconds(0).or(0) } satisfies OptionTable<CloseGroupOptions>
)
