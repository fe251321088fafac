/** The partitions of the catalog's streams: which exist, and which may be added. */
import { InvalidArgumentError, StreamLockedError, StreamNotFoundError } from '../../base/errors.js'
import {
  areSameSettings,
  partitionCountOf,
  partitionName,
  pipelineStreamName,
  splitPartitionName,
  targetOfPipelineStream,
  wholeNameOf
} from '../../chain/index.js'
import { SHARE_PREFIX } from '../../chain/share-prefix.js'
import { shell } from '../../base/shell.js'
import type { CatenaryError } from '../../base/errors.js'
import type { Settings, StreamId } from '../../chain/index.js'
import type { NamedStream, Streams } from './named-stream.js'

/** Returns partition 0 of the stream that a partition belongs to; any other stream is its own partition 0. */
export function firstPartitionOf ({ byId }: Streams, named: NamedStream): NamedStream {
  return byId.get(named.genesis.partitionOf ?? named.stream) ?? named
}

/** Returns the ids of all named partitions in order, including those of an unfinished creation or growth. */
export function namedPartitionsOf ({ laterPartitions }: Streams, { stream, genesis }: NamedStream): StreamId[] {
  const first = genesis.partitionOf ?? stream

  return [first, ...laterPartitions.get(first) ?? []]
}

/** Returns the ids of all partitions of the stream that a partition belongs to, or belonged to before its purge. */
export function allPartitionsOf (part: Streams, stream: StreamId): StreamId[] {
  const named = part.byId.get(stream)
  if (named != null) {
    return namedPartitionsOf(part, named)
  }
  for (const [first, later] of part.purgedPartitions) {
    if (first === stream || later.includes(stream)) {
      return [first, ...later]
    }
  }

  return [stream]
}

/** Returns the first partition of a purged stream if it has returned, and some of the later ones haven't. */
export function partlyReturned (part: Streams, stream: StreamId): NamedStream | undefined {
  const named = part.byId.get(stream)
  const first = named && firstPartitionOf(part, named)

  return first != null && part.purgedPartitions.has(first.stream) ? first : undefined
}

/**
 * Returns the number of partitions that applies to a stream, or to the one that a partition belongs to. The genesis of
 * each partition states the count that it was created for, which applies once all of them exist. Returns 0 while the
 * creation is unfinished.
 */
export function partitionCount ({ byId, laterPartitions }: Streams, { stream, genesis }: NamedStream): number {
  const first = genesis.partitionOf ?? stream
  const later = laterPartitions.get(first) ?? []
  let count = later.length + 1
  while (count > 0 && intendedCount(byId.get(later[count - 2] ?? first)!) !== count) {
    count--
  }

  return count
}

/** Returns the count that an unfinished creation or growth leads to; undefined if there is none. */
export function unfinishedCount (part: Streams, named: NamedStream): number | undefined {
  const ids = namedPartitionsOf(part, named)
  const intended = intendedCount(part.byId.get(ids.at(-1)!)!)

  return intended > ids.length ? intended : undefined
}

/** Returns true if a stream, or the one that a partition belongs to, has more partitions than at its creation. */
export function hasGrown (part: Streams, named: NamedStream): boolean {
  return namedPartitionsOf(part, named).length > intendedCount(firstPartitionOf(part, named))
}

/** Returns the count that a partition was created for. */
export function intendedCount ({ genesis }: NamedStream): number {
  return partitionCountOf(genesis.descriptor.settings)
}

/** Returns the index of a partition; 0 for a stream without partitions. */
export function partitionIndex ({ genesis }: NamedStream): number {
  return genesis.descriptor.settings.partition ?? 0
}

/** Returns the stream that has a name, where `orders/0` is an alias of `orders`. */
export function byNameOrAlias ({ byName }: Streams, name: string): NamedStream | undefined {
  const named = byName.get(name)
  const split = named == null ? splitPartitionName(name) : undefined
  const whole = split?.partition === 0 ? byName.get(split.whole) : undefined

  return whole?.genesis.partitionOf == null ? named ?? whole : undefined
}

/** Checks that a stream that isn't a partition doesn't have a name that is reserved for one. */
export function checkNotReserved ({ byName }: Streams, { name, genesis }: NamedStream): CatenaryError | undefined {
  const whole = genesis.partitionOf == null ? splitPartitionName(name)?.whole : undefined

  return whole == null || !byName.has(whole) ? undefined : new InvalidArgumentError(
    `The name ${name} is reserved for a partition of the stream ${whole}. Choose another name, or add partitions to ${whole}`
  )
}

/** Checks that no other stream has the name of one of the partitions from `from` up to `to`. */
export function checkNamesFree (
  { byName }: Streams,
  whole: string,
  from: number,
  to: number
): CatenaryError | undefined {
  for (let partition = from; partition < to; partition++) {
    const name = `${whole}/${partition}`
    if (byName.has(name)) {
      return new InvalidArgumentError(
        `The stream ${name} is in the way, because partition ${partition} of ${whole} needs its name. Remove it, or use another name than ${whole}`
      )
    }
  }

  return undefined
}

/** Checks that new streams are the next partitions of one stream, starting with partition 0 if that is new, too. */
export function checkNextPartitions (part: Streams, added: readonly NamedStream[]): CatenaryError | undefined {
  const first = added[0]!
  const { partitionOf, descriptor: { settings } } = first.genesis
  const whole = partitionOf == null ? first : part.byId.get(partitionOf)
  if (whole == null || whole.purgeAt != null || whole.genesis.partitionOf != null) {
    return new StreamNotFoundError(wholeNameOf(settings))
  }
  const from = whole === first ? 0 : namedPartitionsOf(part, whole).length
  const count = intendedCount(first)
  const unfinished = whole === first ? undefined : unfinishedCount(part, whole)
  if (unfinished != null && unfinished !== count) {
    return new InvalidArgumentError(
      `${whole.name} is still getting ${unfinished} partitions. Finish that first, by requesting ${unfinished} again`
    )
  }
  const misfit = added.find((named, index) =>
    partitionIndex(named) !== from + index || named.name !== partitionName(whole.name, from + index) ||
    intendedCount(named) !== count || (named.genesis.partitionOf ?? named.stream) !== whole.stream ||
    named.genesis.creator !== first.genesis.creator ||
    named.genesis.descriptor.settings.content !== whole.genesis.descriptor.settings.content
  )
  if (misfit != null) {
    return new InvalidArgumentError(`${misfit.name} is not the next partition of ${whole.name}`)
  }
  // the creator has only checked partition 0, and a malicious node could keep the others to itself
  const unlike = count === intendedCount(whole)
    ? added.find(named => !hasSettings(named, whole.genesis.descriptor.settings))
    : undefined
  if (unlike != null) {
    return new InvalidArgumentError(`${unlike.name} must be created with the settings of ${whole.name}`)
  }

  return checkNotLocked(whole) ?? checkNamesFree(part, whole.name, from, count) ??
    (whole === first || unfinished != null ? undefined : checkMayGrow(part, whole))
}

/** Checks that a stream may get partitions, which it can't once its lock is ordered. */
export function checkNotLocked ({ name, isLockOrdered }: NamedStream): CatenaryError | undefined {
  return isLockOrdered === true ? new StreamLockedError(name) : undefined
}

/** No admin has signed for added partitions. A dry run ignores this, because it comes before the signature. */
export class UnsignedGrowthError extends InvalidArgumentError {
  constructor (name: string, count: number) {
    super(
      `No admin of ${name} has signed for ${count} partitions with these settings. Add them with: ${shell`catenary stream alter ${name} --partitions ${count}`}`
    )
  }
}

/** Returns the settings for partitions that lead to `count`: those of the creation, or those that an admin signed. */
export function allowedSettings (whole: NamedStream, count: number): Settings | undefined {
  const settings = count === intendedCount(whole) ? whole.genesis.descriptor.settings : whole.allowedGrowth

  return settings != null && count <= partitionCountOf(settings) ? { ...settings, partitions: count } : undefined
}

/** Checks that an admin has asked for added partitions. Their entry is unsigned, so any node could have written it. */
export function checkGrowthAllowed (part: Streams, added: readonly NamedStream[]): CatenaryError | undefined {
  const first = added[0]!
  const whole = firstPartitionOf(part, first)
  const count = intendedCount(first)
  const settings = allowedSettings(whole, count)

  return whole === first || (settings != null && added.every(named => hasSettings(named, settings)))
    ? undefined
    : new UnsignedGrowthError(whole.name, count)
}

/** Returns true if the genesis of a partition has these settings, besides its place and its lists. */
function hasSettings ({ genesis }: NamedStream, settings: Settings): boolean {
  const { name, partition, writers, readers, admins } = settings

  return areSameSettings(settings, { ...genesis.descriptor.settings, name, partition, writers, readers, admins })
}

/** A pipeline recognizes what it has already copied by its sequences in each partition, so its keys must not move. */
function checkMayGrow (part: Streams, whole: NamedStream): CatenaryError | undefined {
  const partitions = new Set(namedPartitionsOf(part, whole).map(id => part.byId.get(id)!.name))
  const pipeline = [...part.byName.keys()].filter(name => partitions.has(targetOfPipelineStream(name) ?? '')).sort()[0]
  if (pipeline?.startsWith(pipelineStreamName(whole.name, SHARE_PREFIX)) === true) {
    // Erasures find the dead letters through this pipeline, so the error must not advise deleting it.
    return new InvalidArgumentError(
      `${whole.name} can't get more partitions, because it has dead letters of a share group, which all go to partition 0. Use another topic for other records`
    )
  }

  return pipeline == null ? undefined : new InvalidArgumentError(
    `${whole.name} can't get more partitions, because it is the target of the pipeline ${pipeline}. Delete the pipeline, or pipe into a new stream with more partitions`
  )
}
