import { inStore } from './database.js'
import type { Checkpoint } from '../../chain/index.js'
import type { Checkpoints } from '../../client/options.js'

/** The checkpoints of earlier visits. If the browser stores nothing, each visit starts from the genesis. */
export const storedCheckpoints: Checkpoints = {
  read: async stream =>
    await inStore<Checkpoint | undefined>('segments', store => store.get(stream)).catch(() => undefined),
  write: (stream, checkpoint) => {
    inStore('segments', store => store.put(checkpoint, stream)).catch(() => {})
  }
}
