import { TrimmedError } from '../base/errors.js'
import { mayBeTime } from './read/place.js'
import { checkedRange, PROVE_OPTIONS, VERIFY_OPTIONS } from './read/read-options.js'
import { verifyStream } from './read/verify.js'
import { RecordReads } from './read/record-reads.js'
import { proveSurvivor } from './read/survivor-proof.js'
import type { CertifiedSeal, Height, Proof } from '../chain/index.js'
import type { ClientContext } from './client-context.js'
import type { ProveOptions, VerifyOptions } from './read/read-options.js'
import type { Prover } from './read/prover.js'
import type { ReaderContext } from './read/read-plan.js'
import type { VerifyResult } from './read/verify.js'
import type { KnownPartition } from './known-partition.js'
import type { PartitionReads } from './partition-reads.js'

export interface PartitionProofsParts {
  readonly known: Pick<KnownPartition, 'settings'>
  readonly reads: Pick<PartitionReads, 'checkIsHeight' | 'fetch'>
  readonly prover: Pick<Prover, 'link' | 'prove' | 'receipt'>
}

/** Verifies one partition, and proves its blocks to others. `Partition` documents these calls. */
export class PartitionProofs {
  readonly #context: ClientContext & ReaderContext
  readonly #known: PartitionProofsParts['known']
  readonly #reads: PartitionProofsParts['reads']
  readonly #prover: PartitionProofsParts['prover']

  constructor (context: ClientContext & ReaderContext, { known, reads, prover }: PartitionProofsParts) {
    this.#context = context
    this.#known = known
    this.#reads = reads
    this.#prover = prover
  }

  async verify (options: VerifyOptions): Promise<VerifyResult> {
    const checked = checkedRange(VERIFY_OPTIONS.of(options), 'to')
    for (const height of [checked.from, checked.to].filter(mayBeTime)) {
      await this.#reads.checkIsHeight(height, checked.signal)
    }

    return this.#context.calls.run(checked.signal, async signal => {
      const result = await verifyStream(this.#context, { ...checked, signal })
      // The records that have survived compaction are verified after the chain, so that the check includes records
      // which a compaction has moved out of the chain meanwhile. A new `RecordReads` is used, because the existing one
      // may have cached the manifest of an earlier compaction.
      const survivors = result.trimmed != null && this.#known.settings.content === 'records'
        ? await new RecordReads(this.#context).verifySurvivors(signal)
        : undefined

      return survivors == null ? result : { ...result, survivors }
    })
  }

  async prove (blocks: string | ProveOptions): Promise<Proof> {
    const { count, tokens, ...others } = PROVE_OPTIONS.of(
      typeof blocks === 'string' && blocks.includes('.')
        ? { height: (await this.#reads.fetch(blocks, {})).height }
        : blocks
    )
    const checked = { ...others, count: count ?? tokens?.length ?? 1 }

    return this.#context.calls.run(
      checked.signal,
      async signal =>
        this.#context.router.repeat(
          signal,
          async signal =>
            await this.#prover.prove({ ...checked, signal }).catch(async (err: unknown) => {
              const isOneRecord = this.#known.settings.content === 'records' && checked.count === 1 &&
                checked.producer == null && checked.token == null
              const context = { ...this.#context, trust: 'majority' } as const
              const proof = err instanceof TrimmedError && isOneRecord
                ? await proveSurvivor(context, checked.height, signal)
                : undefined
              if (proof == null) {
                throw err
              }
              return proof
            })
        )
    )
  }

  async seals (from: number, to: number | undefined, signal: AbortSignal | undefined): Promise<CertifiedSeal[]> {
    const { proven } = this.#context

    return this.#context.calls.run(
      signal,
      async signal =>
        this.#context.router.repeat(
          signal,
          async signal =>
            proven.listSeals(
              this.#context,
              from,
              to ?? (await proven.newest(this.#context, signal)).descriptor.number,
              signal
            )
        )
    )
  }

  async link (signal: AbortSignal): Promise<Proof['link']> {
    return (await this.#context.calls.run(signal, async signal => this.#prover.link([], signal))).link
  }

  async receipt (height: Height, signal: AbortSignal | undefined): Promise<Proof['receipt']> {
    return this.#context.calls.run(signal, async signal => this.#prover.receipt(height, signal))
  }
}
