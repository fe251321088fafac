/**
 * The reasons for pauses and failures that both a coordinator and its members recognize by their exact text. They are
 * stored and sent verbatim.
 */
import { DEAD_LETTERS_MAX } from '../../../chain/pb/options.pb.js'

/** The reason of a pause that ends automatically when the group has room for another dead letter. */
export const DEAD_LETTERS_FULL =
  `${DEAD_LETTERS_MAX} dead letters, and the limit is ${DEAD_LETTERS_MAX}: retry or skip them`

/**
 * The reason with which a member fails blocks that its consumer has received and never settled. Any of these blocks may
 * have made the consumer stop, so the coordinator treats them like the blocks of a member that has crashed.
 */
export const ABANDONED = 'its consumer received it and never settled it'
