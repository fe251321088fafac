import { inStore } from './database.js'
import type { Checkpoint } from '../../../chain/index.js'
import type { Checkpoints } from './stream-verifier.js'

/** The checkpoints of earlier visits. If the browser stores nothing, each visit verifies all seals. */
export const storedCheckpoints: Checkpoints = {
  read: async stream =>
    await inStore<Checkpoint[] | undefined>('checkpoints', store => store.get(stream)).catch(() => undefined) ?? [],
  write: async (stream, checkpoints) => {
    await inStore('checkpoints', store => store.put(checkpoints, stream)).catch(() => {})
  }
}
