/** How long the disk of this machine takes for a durable write. */
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const SYNCS = 100

/** Returns the times of positioned writes, each with its fdatasync, in ms. */
export async function syncTimes (bytes: number): Promise<number[]> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  try {
    await using file = await open(join(folder, 'file'), 'w')
    const data = Buffer.alloc(bytes, 1)
    const times: number[] = []
    for (let index = 0; index < SYNCS; index++) {
      const startedMs = performance.now()
      await file.write(data, 0, bytes, index * bytes)
      await file.datasync()
      times.push(performance.now() - startedMs)
    }

    return times
  } finally {
    await rm(folder, { recursive: true })
  }
}
