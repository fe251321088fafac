import type { Events } from '../../base/events.js'
import type { StreamId } from '../../chain/index.js'

/** Deletes each stream from these maps and sets when it is purged. */
export function forgetPurged (
  events: Pick<Events<{ 'stream:purged': StreamId }>, 'on'>,
  ...collections: Array<{ delete(stream: StreamId): unknown }>
): void {
  events.on('stream:purged', stream => collections.forEach(collection => collection.delete(stream)))
}
