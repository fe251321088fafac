/** Recoveries on the command line. */
import { isHashId, isPeerId } from '../../chain/index.js'
import { signerOf } from '../../transport/keys.js'
import { numberOption, textOption } from '../syntax/arguments.js'
import { keyOf } from './files.js'
import { formatTime } from '../syntax/sizes.js'
import { UsageError } from '../syntax/usage-error.js'
import type { Recovery, Signer } from '../../chain/index.js'

/** advice that follows a sentence about the cluster's first key */
export const KEEP_RECOVERY_KEY =
  'It is also the recovery key, without which no backup can be restored as it was: keep a copy on another machine.'

export const recoveryOption = {
  type: 'string',
  array: true,
  describe: "recoveries to accept, as the stream's owner has confirmed them: an id, or the output of stream recoveries",
  coerce: (ids: string[]) =>
    ids.flatMap(value => value.split(',')).filter(id => id !== '').map(id => {
      if (!isHashId(id)) {
        throw new UsageError(`expected the id of a recovery, but got ${id}`)
      }
      return id
    })
} as const

export const acceptedKeyOption = {
  type: 'string',
  array: true,
  describe: 'peer id of a recovery key, all of whose recoveries are accepted',
  coerce: (keys: string[]) =>
    keys.map(key => {
      if (!isPeerId(key)) {
        throw new UsageError(`expected the peer id of a key, which begins with 12D3KooW, but got ${key}`)
      }
      return key
    })
} as const

export const recoveryKeyOption = textOption('file with the recovery key that signs, if that is not the one of --key')

export const skipOption = numberOption(
  { min: 0, max: 2 ** 52, whole: true },
  'heights to add to the gap, if the stream has had over a million records per second on average'
)

/** Loads the key of `--recovery-key`. */
export async function recoveryKeyOf (file: string, cwd: string): Promise<Signer> {
  return signerOf(await keyOf(file, cwd, '--recovery-key'))
}

/** Describes a recovery in one line. */
export function describeRecovery ({ id, timestamp, cut, resumeAt, key }: Recovery): string {
  return `${id}: cut at height ${cut}, continued at ${resumeAt}, ${formatTime(timestamp)}, signed by ${key}`
}

export function recoveryJson ({ id, number, key, timestamp, cut, resumeAt }: Recovery): object {
  return { id, number, key, timestamp, cut, resumeAt }
}
