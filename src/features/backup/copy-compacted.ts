/** Copies a compacted stream together with the generation that its last descriptor in the run names. */
import { systemClock } from '../../base/clock.js'
import { StreamLockedError, StreamUnavailableError } from '../../base/errors.js'
import { toHex } from '../../chain/index.js'
import { hasGeneration } from './backed-up-survivors.js'
import { holdCompaction } from '../tables/client/compaction.js'
import type { Compacted, Descriptor, StreamId } from '../../chain/index.js'
import type { StreamCut } from './copy-stream.js'
import type { BackedUpStream } from './manifest.js'

/** how often the master's hold on compaction is renewed, in ms */
const RENEW_MS = 60_000
/** most attempts. A hold only gets lost with its master */
const ATTEMPTS_MAX = 5

/** A cut with a descriptor that was proven just before it. */
export interface DescribedCut extends StreamCut {
  readonly descriptor: Descriptor
}

export interface CopySteps {
  cut(stream: StreamId): Promise<DescribedCut>
  copy(cut: StreamCut): Promise<BackedUpStream>
}

/**
 * Returns the copy of a stream, followed by that of its companion if it has a generation. The master doesn't compact
 * the stream meanwhile; if it does after all, the stream is cut again.
 *
 * @throws {StreamUnavailableError} if compactions overtake every attempt
 */
export async function copyWithCompanion (
  first: DescribedCut,
  steps: CopySteps,
  signal: AbortSignal
): Promise<BackedUpStream[]> {
  const { stream, descriptor: { settings: { content } } } = first
  if (content !== 'records') {
    return [await steps.copy(first)]
  }
  let isHeld = false
  const hold = async (release: boolean): Promise<void> => {
    await holdCompaction(stream, release, signal).catch((err: unknown) => {
      if (!(err instanceof StreamLockedError)) {
        throw err
      }
    })
  }
  const stopRenewing = systemClock.every(RENEW_MS, () => {
    if (isHeld) {
      hold(false).catch(() => {/* a compaction would be noticed */})
    }
  })
  try {
    for (let [cut, attempts] = [first, 1]; attempts <= ATTEMPTS_MAX; cut = await steps.cut(stream.id), attempts++) {
      const { compacted, settings: { compact } } = cut.descriptor
      const isCurrent = async (): Promise<boolean> =>
        idOf((await stream.provenDescriptor(signal)).compacted) === idOf(compacted)
      if (compact != null) {
        isHeld = true
        await hold(false)
      }
      const copies = [await steps.copy(cut)]
      if (compacted != null && await isCurrent()) {
        copies.push(await steps.copy(await steps.cut(compacted.companion)))
      }
      if (await isCurrent() && (compacted == null || hasGeneration(copies[1], compacted))) {
        return copies
      }
    }
  } finally {
    stopRenewing()
    if (isHeld) {
      await hold(true).catch(() => {/* it ends on its own */})
    }
  }

  throw new StreamUnavailableError(stream.name, [], ['its survivors were replaced during every attempt, or are lost'])
}

function idOf (compacted: Compacted | undefined): string {
  return compacted == null ? '' : toHex(compacted.manifestHash)
}
