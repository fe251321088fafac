/** Replaces `open-store.ts` in browsers, which have neither directories nor credentials. */
import { systemClock } from '../../../base/clock.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { PublicStore } from './public-store.js'
import { urlOf } from './store-url.js'
import type { ObjectStore } from './object-store.js'

export function openStore (location: string): ObjectStore {
  const url = urlOf(location)
  if (url == null || url.protocol === 's3:') {
    throw new InvalidArgumentError(`A browser can't open ${location}. Use the https:// URL of a public bucket`)
  }

  return new PublicStore(url, systemClock)
}
