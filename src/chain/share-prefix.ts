/**
 * The groups whose names begin with this prefix keep the state of Kafka's share groups. Their member is a node, which
 * relays the blocks to its Kafka clients.
 */
export const SHARE_PREFIX = 'share.'
/** the config of a share group that names the topic for its dead letters */
export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

/** Returns the id of the share group whose state a group keeps; undefined for an ordinary group. */
export function shareGroupOf (group: string): string | undefined {
  return group.startsWith(SHARE_PREFIX) ? group.slice(SHARE_PREFIX.length) : undefined
}
