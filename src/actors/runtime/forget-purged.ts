import type { Events } from '../../base/events.js'
import type { StreamId } from '../../chain/index.js'

/** Whenever a stream is purged, deletes that stream from the given maps and sets. */
export function forgetPurged (
  events: Pick<Events<{ 'stream:purged': StreamId }>, 'on'>,
  ...collections: Array<{ delete(stream: StreamId): unknown }>
): void {
  events.on('stream:purged', stream => collections.forEach(collection => collection.delete(stream)))
}
