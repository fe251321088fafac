import { InvalidArgumentError } from '../../base/errors.js'
import { sha256, toHex, wholeNameOf } from '../../chain/index.js'
import type { Settings } from '../../chain/index.js'
import type { FindAnswer } from './find.pb.js'

export type { FindAnswer, FindRequest, FoundRecord } from './find.pb.js'

/** Returns a text that is the same for two answers if, and only if, they have the same records. */
export function fingerprintOf ({ records, hasMore }: Pick<FindAnswer, 'records' | 'hasMore'>): string {
  return `${records.map(({ height, survivor }) => `${height}:${toHex(sha256(survivor))}`).join()} ${hasMore}`
}

/** @throws {InvalidArgumentError} with the remedy, unless the stream has a key index */
export function checkKeyIndex (settings: Settings): void {
  if (settings.keyIndex === true) {
    return
  }
  const name = wholeNameOf(settings)

  throw new InvalidArgumentError(
    settings.content === 'records'
      ? `Stream ${name} has no key index. To add one: catenary stream alter ${name} --key-index`
      : `Stream ${name} holds bytes, which have no keys. Create a stream with a key index: catenary stream create NAME --key-index`
  )
}
