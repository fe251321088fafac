/**
 * Where the cluster has copied records to, and how far the nodes have searched these targets for the copies of erased
 * records. Whatever a search makes due or ends needs the word of two nodes, so that one malicious node can neither
 * destroy a record nor hide a copy.
 */
import { CatalogFullError, InvalidArgumentError, NotAllowedError, StreamNotFoundError } from '../../base/errors.js'
import { countNodes } from '../../base/members.js'
import { without } from '../../chain/heights.js'
import { CopiersPart as PbCopiersPart } from '../../chain/pb/catalog.pb.js'
import { PRODUCERS_AHEAD } from '../../chain/producer.js'
import { decodeRuns, encodeRuns } from '../../chain/run-codec.js'
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { access } from './access.js'
import { sorted } from './catalog-module.js'
import { nodeOfPeer } from './cells.js'
import { members } from './members.js'
import { checkOperator } from './members-state.js'
import { returns } from './returns.js'
import { addSearch } from './searches.js'
import { withStep } from './steps.js'
import type { CatenaryError } from '../../base/errors.js'
import type { Run } from '../../chain/heights.js'
import type { Height, StreamId } from '../../chain/index.js'
import type {
  CopierAdded,
  CopiesSearched,
  SearchReport,
  SourceErasures,
  TargetRecord
} from '../../chain/pb/catalog.pb.js'
import type { ApplyContext, CatalogModule } from './catalog-module.js'
import type { Step } from './steps.js'

/** as many as there can be streams, because each pipeline has a stream of its own */
export const COPIERS_MAX = 65_536
/** the most runs of heights in one node's report about a target. The others follow once these are due */
export const FOUND_RUNS_MAX = 4_096
const NAME_LENGTH_MAX = 255

/** A pipeline, a writer of dead letters or a group with transactions, which writes results of one partition. */
export interface Copier extends CopierAdded {
  /** the height of its command in the catalog, or 0 for a former one. It has read nothing before */
  readonly height: Height
}

export interface Copiers {
  /** in the order of their commands. They stay if their pipeline or group is deleted, because their copies do */
  readonly all: Map<string, Copier>
  /** the partitions that get copies, by their ids */
  readonly targets: Map<StreamId, TargetRecord>
}

export const copiers: CatalogModule<Copiers> = {
  name: 'copiers',

  isOmittedIfEmpty: true,

  start: () => ({ all: new Map(), targets: new Map() }),

  commands: {
    /** A repeated command adds the partitions that the target has got meanwhile, and further producers. */
    copierAdded: (part, copier, context) => {
      const { lists } = context.part(access)
      const wrong = copier.isFormer === true ? checkOperator(context) : checkIsNode(context)
      if (wrong != null) {
        return wrong
      }
      const unknown = [copier.source, copier.target].find(stream => !lists.has(stream))
      if (unknown != null) {
        return new StreamNotFoundError(unknown)
      }
      if (copier.name === '' || copier.name.length > NAME_LENGTH_MAX) {
        return new InvalidArgumentError(`The name of a pipeline or a group has 1 to ${NAME_LENGTH_MAX} characters`)
      }
      const key = copierKey(copier)
      const known = part.all.get(key)
      const added = (copier.usedProducers ?? 0) - (known?.usedProducers ?? 0)
      if (added > PRODUCERS_AHEAD) {
        return new InvalidArgumentError(`A command can add at most ${PRODUCERS_AHEAD} producers of dead letters`)
      }
      const isFull = part.all.size >= COPIERS_MAX && known == null
      // The copiers of purged streams stay as long as possible, because backups and further targets may have the data.
      const spare = isFull
        ? [...part.all.values()].find(({ source, target }) => !lists.has(source) || !lists.has(target))
        : undefined
      if (isFull && spare == null) {
        return new CatalogFullError('pipelines and groups that copy records', COPIERS_MAX)
      }

      return () => {
        if (copier.isFormer === true) {
          part.all.set(key, { ...known ?? copier, height: 0 })
        } else if (known == null || added > 0) {
          part.all.set(key, { ...copier, height: known?.height ?? context.height })
        }
        for (const [stream, { partitionOf = stream }] of lists) {
          if ((stream === copier.target || partitionOf === copier.target) && !part.targets.has(stream)) {
            part.targets.set(stream, unsearchedTarget(stream, partitionOf))
          }
        }
        if (spare != null) {
          forget(part, spare)
        }
      }
    },

    copiesSearched: (part, command, context) => {
      const { target: stream, found, foundSince = 0, since, below, end, searchedFrom, untraced, kept, keptEnd } =
        command
      const target = part.targets.get(stream)
      const wrong = checkIsNode(context) ?? checkFound(found)
      if (wrong != null) {
        return wrong
      }
      if (target == null) {
        return new InvalidArgumentError(`No pipeline or group copies records to stream ${stream}`)
      }
      const sources = new Set(copiersTo(part, stream).map(({ source }) => source))
      // A node checks a command before it has a block, at the height of the last one.
      if (below > context.height + 1 || [...untraced, ...kept].some(source => !sources.has(source))) {
        return new InvalidArgumentError(`The report names erasures or sources that stream ${stream} doesn't have`)
      }

      return () => {
        const node = nodeOfPeer(context.part(members), context.author)
        // a copy, because the bytes may be a view of a whole frame
        const copies = { found: Uint8Array.from(found), foundSince }
        const report = { node, ...copies, since, below, end, searchedFrom, height: context.height }
        const reports = sorted([...reportsOfOthers(target, context), report].map(one => [one.node, one]))
        part.targets.set(
          stream,
          advanced({
            ...command.foundDue === true ? withDueCopies(target, command, context) : target,
            reports,
            untraced: extended(target.untraced, untraced, { since, below }),
            kept: extended(target.kept, kept, { since, below }),
            keptEnd: Math.max(target.keptEnd, keptEnd)
          }, context)
        )
      }
    }
  },

  encode: ({ all, targets }) => PbCopiersPart.encode({
    copiers: [...all.values()].map(({ height, ...copier }) => ({ copier, height })),
    targets: sorted(targets)
  }),

  decode: bytes => {
    const part = PbCopiersPart.decode(bytes)

    return {
      all: new Map(part.copiers.map(({ copier, height }) => [copierKey(copier), { ...copier, height }])),
      targets: new Map(part.targets.map(target => [target.stream, target]))
    }
  }
}

export function copierKey ({ source, target, name, kind }: CopierAdded): string {
  return `${source} ${target} ${kind} ${name}`
}

/**
 * Checks a node's request to erase copies, and returns what the request changes in this module.
 *
 * @returns the error unless another node has found all of these copies, or the cluster has only one node
 */
export function confirmCopies (
  stream: StreamId,
  runs: readonly Run[],
  since: Height,
  context: ApplyContext
): CatenaryError | (() => void) {
  const part = context.part(copiers)
  const target = part.targets.get(stream)
  const wrong = checkIsNode(context)
  if (wrong != null) {
    return wrong
  }
  if (target == null) {
    return new InvalidArgumentError(`No pipeline or group copies records to stream ${stream}`)
  }
  const witness = reportsOfOthers(target, context).find(({ found }) => without(runs, decodeRuns(found)).length === 0)
  if (witness == null && witnessesNeeded(context) > 1) {
    return new InvalidArgumentError(`No other node has found these copies in stream ${stream}`)
  }

  return () => {
    part.targets.set(stream, {
      ...target,
      reports: target.reports.map(report => ({
        ...report,
        found: encodeRuns(without(decodeRuns(report.found), runs))
      })),
      passes: withStep(target.passes, context.height, Math.min(since, witness?.foundSince ?? since), Math.min)
    })
  }
}

/** Returns the copiers that may write to a partition. */
function copiersTo ({ all, targets }: Copiers, stream: StreamId): Copier[] {
  const whole = targets.get(stream)?.whole

  return [...all.values()].filter(({ target }) => target === stream || target === whole)
}

/**
 * Returns the target with the progress that enough nodes have reported, and records what they couldn't search. They
 * must agree on that: a lower `searchedFrom` would hide trimmed copies, and a higher one would stay in the catalog, and
 * keep the erasure waiting for records that were searched.
 */
function advanced (target: TargetRecord, context: ApplyContext): TargetRecord {
  const needed = witnessesNeeded(context)
  const furthest = target.reports.toSorted((a, b) => b.below - a.below)
  const agreeing = [...Map.groupBy(furthest, ({ searchedFrom }) => searchedFrom).values()]
  const searchedBelow = Math.max(...agreeing.map(reports => reports[needed - 1]?.below ?? 0))
  if (searchedBelow <= target.searchedBelow) {
    return target
  }
  const witnesses = agreeing.find(reports => reports[needed - 1]?.below === searchedBelow)!
    .filter(({ below }) => below >= searchedBelow)
  const { searchedFrom } = witnesses[0]!
  const wasPurged = searchedFrom === NOTHING_SEARCHED
  const searched = { ...target, searchedBelow, wasPurged, interruptions: interruptionsOf(target, wasPurged, context) }
  if (searchedFrom == null) {
    return searched
  }
  addSearch(target.stream, searchedFrom, context)
  const since = Math.min(...witnesses.map(report => report.since))

  return { ...searched, passes: withStep(target.passes, context.height, since, Math.min) }
}

/** Returns a target's interruptions after a search. Until such a search, its copies may still have been passed on. */
function interruptionsOf (target: TargetRecord, isPurged: boolean, { height, part }: ApplyContext): readonly Step[] {
  const { stream, searchedBelow, wasPurged = false, interruptions } = target
  const hasReturned = (part(returns).get(stream)?.at(-1)?.last ?? -1) >= searchedBelow

  return hasReturned || (isPurged && !wasPurged)
    ? withStep(interruptions, height, searchedBelow, Math.min)
    : interruptions
}

/** Records that some erasures depend on earlier ones in the target, which have named their copies. */
function withDueCopies (target: TargetRecord, { since, below }: CopiesSearched, context: ApplyContext): TargetRecord {
  const passes = withStep(target.passes, context.height, since, Math.min)

  return { ...target, passes, foundDueBelow: Math.max(target.foundDueBelow ?? 0, below) }
}

/** Returns the entries after these sources' erasures have been added to them. */
function extended (
  entries: readonly SourceErasures[],
  sources: readonly StreamId[],
  { since, below }: Omit<SourceErasures, 'source'>
): SourceErasures[] {
  const bySource = new Map(entries.map(entry => [entry.source, entry]))
  for (const source of sources) {
    const known = bySource.get(source) ?? { since, below }
    bySource.set(source, { source, since: Math.min(since, known.since), below: Math.max(below, known.below) })
  }

  return sorted(bySource)
}

/** Returns the reports of the present nodes other than the author. All cells of a node count as that node. */
function reportsOfOthers ({ reports }: TargetRecord, { author, isNode, part }: ApplyContext): SearchReport[] {
  const own = nodeOfPeer(part(members), author)

  return reports.filter(({ node }) => node !== own && isNode(node))
}

function witnessesNeeded ({ part }: ApplyContext): number {
  return Math.min(2, countNodes([...part(members).members.values()]))
}

function unsearchedTarget (stream: StreamId, whole: StreamId): TargetRecord {
  return {
    stream,
    whole,
    searchedBelow: 0,
    reports: [],
    passes: [],
    interruptions: [],
    untraced: [],
    kept: [],
    keptEnd: 0,
    wasPurged: false
  }
}

/** Deletes a copier, and the partitions to which only that copier has written. */
function forget (part: Copiers, copier: Copier): void {
  part.all.delete(copierKey(copier))
  const written = new Set([...part.all.values()].map(({ target }) => target))
  for (const { stream, whole } of part.targets.values()) {
    if (!written.has(stream) && !written.has(whole)) {
      part.targets.delete(stream)
    }
  }
}

function checkIsNode ({ author, cluster, isNode }: ApplyContext): CatenaryError | undefined {
  return isNode(author) ? undefined : new NotAllowedError(author, 'report copies in', `cluster ${cluster}`)
}

function checkFound (found: Uint8Array): InvalidArgumentError | undefined {
  try {
    decodeRuns(found, FOUND_RUNS_MAX)
    return undefined
  } catch (err) {
    if (err instanceof InvalidArgumentError) {
      return err
    }
    throw err
  }
}
