import type { Height, Settings } from '../chain/index.js'

/** What a client has learned about a partition. Both handles of the partition share this object. */
export class KnownPartition {
  /** the settings as this client last read them */
  settings: Settings
  /** the first height that is kept, as far as this client has trimmed the partition itself */
  readonly kept: { height: Height } = { height: 0 }
  readonly #first: Settings

  /** @param first - the settings in the genesis */
  constructor (first: Settings, reported: Settings) {
    this.#first = first
    this.settings = withFixed(reported, first)
  }

  renew (reported: Settings): void {
    this.settings = withFixed(reported, this.#first)
  }
}

/**
 * Returns the settings that a node reports, but takes the name, the content type and `requireSignatures` from the
 * genesis, because these can't change.
 */
function withFixed ({ content: _, requireSignatures: __, ...reported }: Settings, first: Settings): Settings {
  const { name, content, requireSignatures = false } = first

  return { ...reported, name, ...content == null ? {} : { content }, ...requireSignatures ? { requireSignatures } : {} }
}
