import { InvalidArgumentError } from '../base/errors.js'
import { checkAllowed } from '../chain/admin-changes.js'
import { adminChangesOf } from '../protocols/admin/settings-change.js'
import type { ColdStorage } from '../actors/sealed/cold-storage.js'
import type { ListedSegment } from '../actors/sealed/segment-list.js'
import type { SegmentOwner, ShardAppendResult } from '../actors/shard/segment-owner.js'
import type { Allowance } from '../actors/lifecycle/change-rules.js'
import type { DataPlace } from '../actors/maintenance/data-place.js'
import type { RetentionBoundary } from '../actors/maintenance/trimmer.js'
import type { VotingShard } from '../actors/lifecycle/seal-voter.js'
import type { ChangeKind, StreamId } from '../chain/index.js'
import type { SaltedPassword } from '../protocols/admin/service.js'
import type { AppendRequest } from '../protocols/append/service.js'
import type { Losses, LossKinds } from './losses.js'
import type { Served } from './served.js'
import type { Service } from './service-list.js'
import type { IdRules, StreamChange, StreamRules } from './stream-rules.js'

/** An archived segment for which a stream still needs this node, although no node has to store it. */
export interface UnfinishedHandover {
  readonly listed: ListedSegment
  /** a clause about the stream, for operators */
  readonly reason: string
}

/** What a feature adds to one node. */
export interface NodeFeature {
  /** the feature's services. They are started in order after the core, and stopped in reverse order */
  readonly services: readonly Service[]
  readonly protocols: readonly Served[]
  readonly rules?: StreamRules
  /**
   * Tells the core whether the feature keeps its own copies of records. If it does, it is a place in the report of each
   * erasure, which isn't done while the place has anything left. The field is required, so that the author of each
   * feature has to think about it.
   */
  readonly copies: 'none' | DataPlace
  /**
   * What the feature does before something is lost. A new kind of loss doesn't compile until every feature has answered
   * it.
   */
  readonly losses: Losses
  /**
   * returns a sentence for each condition under which one malicious node can do more harm than usual. The sentence
   * describes the condition and its remedy
   */
  readonly caveats?: () => Promise<readonly string[]>
  /** returns what the node's drain has to wait for, besides the copies of its segments */
  readonly handovers?: () => Promise<readonly UnfinishedHandover[]>
  /** provides the sealed segments of which this node has no file */
  readonly coldStorage?: ColdStorage | undefined
  /** returns a user's password in the form in which the catalog stores it */
  readonly encryptPassword?: (password: SaltedPassword) => Uint8Array
}

/** The features of a node, as its core sees them. */
export class FeatureList {
  /** the rules of the feature that checks the ids of records */
  ids: IdRules | undefined
  readonly #features: NodeFeature[] = []

  add (feature: NodeFeature): void {
    this.#features.push(feature)
    this.ids ??= feature.rules?.ids
  }

  async caveats (): Promise<string[]> {
    return (await Promise.all(this.#features.map(async feature => await feature.caveats?.() ?? []))).flat()
  }

  async handovers (): Promise<UnfinishedHandover[]> {
    return (await Promise.all(this.#features.map(async feature => await feature.handovers?.() ?? []))).flat()
  }

  get services (): Service[] {
    return this.#features.flatMap(({ services }) => services)
  }

  get protocols (): Served[] {
    return this.#features.flatMap(({ protocols }) => protocols)
  }

  get coldStorage (): ColdStorage | undefined {
    return this.#features.find(({ coldStorage }) => coldStorage != null)?.coldStorage
  }

  /** @throws {InvalidArgumentError} if the password is invalid, or this node can't store passwords */
  encryptPassword (password: SaltedPassword): Uint8Array {
    const encrypt = this.#features.find(({ encryptPassword }) => encryptPassword != null)?.encryptPassword
    if (encrypt == null) {
      throw new InvalidArgumentError("This node can't store passwords. Set the password through another node")
    }

    return encrypt(password)
  }

  /**
   * Applies a change to a stream, if its kind allows that, and no feature refuses what it may lose. Each feature's rule
   * wraps the rules of the later features, and the last rule calls `apply`.
   */
  async change<T> (owner: SegmentOwner, change: StreamChange, apply: () => Promise<T>): Promise<T> {
    const { settings } = owner.descriptor
    const changes = change.type === 'settings' ? adminChangesOf(change.change) : [change.type]
    checkAllowed(settings.name, ...changes)
    if (changes.includes('interval') && settings.durability === 'sync') {
      await this.beforeLoss('durability', owner)
    }
    if (changes.includes('retention')) {
      await this.beforeLoss('records', { cause: 'retention', owner })
    }
    if (change.type === 'trim') {
      await this.beforeLoss('records', { cause: 'trim', owner, before: change.before })
    }

    return await this.#features.reduceRight(
      (inner, { rules }) => {
        const around = rules?.change?.bind(rules)
        return around == null ? inner : async () => await around(owner, change, inner)
      },
      apply
    )()
  }

  async allowance (shard: VotingShard, changes: readonly ChangeKind[]): Promise<Allowance> {
    const all = await Promise.all(this.#features.map(async ({ rules }) => await rules?.allowance?.(shard, changes)))

    return all.reduce<Allowance>((merged, one) => ({ ...merged, ...one }), {})
  }

  async checkGrowth (stream: StreamId): Promise<void> {
    await Promise.all(this.#features.map(async ({ rules }) => await rules?.checkGrowth?.(stream)))
  }

  async beforeFence (stream: StreamId, partitions: number): Promise<void> {
    await Promise.all(this.#features.map(async ({ rules }) => await rules?.beforeFence?.(stream, partitions)))
  }

  async beforeSearch (stream: StreamId): Promise<void> {
    await Promise.all(this.#features.map(async ({ rules }) => await rules?.beforeSearch?.(stream)))
  }

  /** Asks each feature in turn before a loss. @throws the error of the first feature that refuses it */
  async beforeLoss<Kind extends keyof LossKinds> (kind: Kind, loss: LossKinds[Kind]): Promise<void> {
    for (const { losses } of this.#features) {
      const answer: 'unaffected' | ((loss: LossKinds[Kind]) => Promise<void>) = losses[kind]
      if (answer !== 'unaffected') {
        await answer(loss)
      }
    }
  }

  mayExpire (owner: SegmentOwner, before: RetentionBoundary): boolean {
    return this.#features.every(({ rules }) => rules?.mayExpire?.(owner, before) ?? true)
  }

  /** Appends a frame that has `expectKey` or `ifNone`. @throws {InvalidArgumentError} if no feature handles that */
  appendIf (owner: SegmentOwner, request: AppendRequest, caller: string): Promise<ShardAppendResult> {
    for (const { rules } of this.#features) {
      if (rules?.appendIf != null) {
        return rules.appendIf(owner, request, caller)
      }
    }

    return Promise.reject(
      new InvalidArgumentError("This node can't check conditions. Append without ifHeight, ifAbsent and ifNone")
    )
  }
}
