/** Recoveries on the command line. */
import { isHashId } from '../chain/index.js'
import { formatTime } from './sizes.js'
import { UsageError } from './usage-error.js'
import type { Recovery } from '../chain/index.js'

/** advice that follows a sentence about the cluster's first key */
export const KEEP_RECOVERY_KEY =
  'It is also the recovery key, without which no backup can be restored as it was: keep a copy on another machine.'

export const recoveryOption = {
  type: 'string',
  array: true,
  describe: "id of a recovery to accept, as the stream's owner has confirmed it; repeat it for each recovery",
  coerce: (ids: string[]) =>
    ids.map(id => {
      if (!isHashId(id)) {
        throw new UsageError(`expected the id of a recovery, but got ${id}`)
      }
      return id
    })
} as const

/** Describes a recovery in one line. */
export function describeRecovery ({ id, timestamp, cut, resumeAt, key }: Recovery): string {
  return `${id}: cut at height ${cut}, continued at ${resumeAt}, ${formatTime(timestamp)}, signed by ${key}`
}

export function recoveryJson ({ id, number, key, timestamp, cut, resumeAt }: Recovery): object {
  return { id, number, key, timestamp, cut, resumeAt }
}
