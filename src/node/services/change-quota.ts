import { ChangeRates } from '../../access/quotas.js'
import { grantedPipelineName, isOperator, rulesFor } from '../../access/rules.js'
import { firstPartitionOf } from '../../cluster/state/partitions.js'
import { quotaOwnerOf } from '../../cluster/state/stream-quotas.js'
import type { Clock } from '../../base/clock.js'
import type { Members } from '../../base/members.js'
import type { CatalogActor, NamedStream } from '../../cluster/catalog.js'

export interface ChangeQuotaOptions {
  readonly catalog: Pick<CatalogActor, 'rules' | 'allStreams'>
  readonly members: Pick<Members, 'has'>
  readonly clock: Clock
}

/** Limits how often a peer changes the catalog or the settings of streams through this node. */
export class ChangeQuota {
  readonly #options: ChangeQuotaOptions
  readonly #rates: ChangeRates

  constructor (options: ChangeQuotaOptions) {
    this.#options = options
    this.#rates = new ChangeRates(options.clock)
  }

  /**
   * Counts a change against the author's quota, or against that of the stream's payer if the author has only the
   * permissions that the stream's own admins granted.
   *
   * @throws {QuotaError}
   */
  count (author: string, stream: NamedStream | undefined, name: string, bytes?: number): void {
    const { catalog: { rules, allStreams }, clock, members } = this.#options
    const at = clock.nowMicros()
    if (members.has(author) || isOperator(rules, author, at)) {
      return
    }
    const whole = stream == null ? undefined : firstPartitionOf(allStreams, stream)
    const isGranted = whole == null ||
      [...rulesFor(rules, author, 'admin', whole.name, { at, byName: true })].some(({ byList }) => byList == null)
    this.#rates.count(
      rules,
      isGranted ? author : quotaOwnerOf(whole),
      grantedPipelineName(rules, whole?.name ?? name),
      bytes
    )
  }
}
