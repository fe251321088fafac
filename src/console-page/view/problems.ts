/** What is wrong with the cluster, in a sentence each, by the same rules as the alerts. */
import { hashOf } from './address.js'
import { counted, DAY_MS, duration, size, titled } from './format.js'
import { wholeNodes } from './whole-nodes.js'
import { shell } from '../../base/shell.js'
import type { GroupRow, Mark, PipelineRow } from '../messages.js'
import type { NodeRow, StreamRow } from '../worker/overview.js'

/** the threshold of the alert `CatenaryCatalogLimitNear` */
const CATALOG_SHARE_HIGH = 0.8

export interface Problem {
  readonly isSevere: boolean
  readonly title: string
  readonly text: string
  /** shows more, or solves it */
  readonly command: string | undefined
  /** the alert whose section in docs/operations/runbooks.md says what to do */
  readonly runbook: string | undefined
  /** how it is known, unless a node reports it about itself */
  readonly mark?: Mark
  /** the page with the details */
  readonly link?: string
}

/** number of streams that a sentence names */
const NAMED_MAX = 5
const FREE_BYTES_MIN = 2 ** 30
const OLDEST_MS_MAX = 15 * 60_000
const SYNC_SECONDS_MAX = 0.5
const LIMIT_SHARE_MAX = 0.8
const ERASURE_SECONDS_MAX = 3_600
const UNFINISHED_ERASURE_SECONDS_MAX = 21 * 24 * 3600
const COMPACTION_SECONDS_MAX = 3_600
const DECIDED_SECONDS_MAX = 60
const ISSUER_SECONDS_MAX = 600
const CERTIFICATE_SECONDS_MIN = 7 * 24 * 3600
const BACKUP_AGE_MS_MAX = 36 * 3_600_000
const ARCHIVE_SECONDS_MAX = 3_600

/** @param unusuallyErased - names of the streams with such an erasure, as far as the catalog was read */
export function problemsIn (
  cells: readonly NodeRow[],
  streams: readonly StreamRow[],
  groups: readonly GroupRow[],
  pipelines: readonly PipelineRow[] = [],
  unusuallyErased: readonly string[] = []
): readonly Problem[] {
  const nodes = wholeNodes(cells)
  if (cells.length > 0 && cells.every(({ state }) => state === 'unreachable')) {
    return [{
      isSevere: true,
      title: 'No node answers this page.',
      text:
        'It shows the last known state, and continues as soon as one answers. The server of the page may have stopped.',
      command: 'catenary console',
      runbook: undefined
    }]
  }

  return [
    // a node that is down is one problem, however many cells it has
    ...nodes.flatMap(node => node.error == null ? node.cells : [node]).flatMap(cell =>
      problemsOfNode(cell, nodes, streams)
    ),
    ...unusuallyErased.length > 0 || nodes.some(({ health }) => (health?.unusualErasures ?? 0) > 0)
      ? [{
        isSevere: false,
        title: `An unusual erasure was requested${
          unusuallyErased.length === 0 ? '' : ` in ${listed(unusuallyErased)}`
        } within the last 24 hours.`,
        text: 'It could not be canceled, or covers more than 10,000 records. If it is unexpected, a key was stolen.',
        command: unusuallyErased.length === 0 ? undefined : shell`catenary stream erasures ${unusuallyErased[0]!}`,
        link: hashOf({ page: 'events' }),
        runbook: 'CatenaryErasureUnusual'
      }]
      : [],
    ...nodes.some(({ health }) => (health?.unfinishedErasureSeconds ?? 0) > UNFINISHED_ERASURE_SECONDS_MAX)
      ? [{
        isSevere: false,
        title: "An erasure isn't done after 21 days.",
        text: "It waits for a backup, a stream with copies or a person. Its stream's page has the report.",
        command: undefined,
        runbook: 'CatenaryErasureUnfinished'
      }]
      : [],
    ...nodes.some(({ health }) => (health?.catalogShare ?? 0) > CATALOG_SHARE_HIGH)
      ? [{
        isSevere: false,
        title: 'The catalog is near one of its limits.',
        text: 'The metric catenary_catalog_usage_ratio names the limit. A higher level of the cluster may remove it.',
        command: 'catenary cluster upgrade --dry-run',
        runbook: 'CatenaryCatalogLimitNear'
      }]
      : [],
    ...ofLevel(nodes),
    ...ofBackup(nodes),
    ...streams.filter(({ isForked }) => isForked).map(({ name }) => ({
      isSevere: true,
      title: `Stream ${name} is forked.`,
      text: 'A majority has signed two different histories: keys were stolen or misused. Stop using the stream.',
      command: 'catenary status',
      runbook: 'CatenaryForkedStream'
    })),
    ...ofStreams(
      streams.filter(({ copies, facts }) =>
        facts?.locked == null && Object.keys(copies).length > 0 && !Object.values(copies).includes('master')
      ),
      ['has no master.', 'have no master.'],
      {
        isSevere: true,
        text: 'Writers wait for an election. That takes a majority of the nodes, as do reads of the newest records',
        runbook: 'CatenaryQuorumLost'
      }
    ),
    ...ofStreams(
      streams.filter(({ copies }) => Object.values(copies).includes('quarantined')),
      ['has a damaged copy.', 'have damaged copies.'],
      {
        isSevere: true,
        text: 'Complete copies of other nodes replace what is damaged',
        runbook: 'CatenaryCopyQuarantined'
      }
    ),
    ...nodes.some(({ state }) => state === 'unreachable') ? [] : ofStreams(
      // the copies of a new stream aren't known in the first moment
      streams.filter(stream =>
        stream.recordsPerSecond != null && hasTooFewCopies(stream, nodes.length) &&
        !Object.values(stream.copies).some(state => state === 'copying' || state === 'quarantined')
      ),
      ['has too few copies.', 'have too few copies.'],
      { isSevere: false, text: 'No other node has free disk space', runbook: 'CatenaryOpenSegmentShort' }
    ),
    ...ofSealedCopies(nodes, streams),
    ...ofZones(streams),
    ...groups.flatMap(group =>
      ofGroup(group).map(problem => ({
        ...problem,
        link: hashOf({ page: 'group', stream: group.of, name: group.group })
      }))
    ),
    ...pipelines.filter(({ isRunning, isDeadLetters, lag = 0 }) => !isRunning && isDeadLetters !== true && lag > 0).map(
      (
        { name, target, source, lag = 0 }
      ) => ({
        isSevere: false,
        title: `Pipeline ${name} to ${target} has stopped.`,
        text: `It is ${counted(lag, 'record')} behind ${source}.`,
        command: shell`catenary pipeline list ${target}`,
        runbook: 'CatenaryPipelineStopped',
        link: hashOf({ page: 'pipelines' })
      })
    )
  ].sort((a, b) => Number(b.isSevere) - Number(a.isSevere))
}

/** Reports the streams whose earlier segments lack copies. An unreachable node is reported on its own. */
function ofSealedCopies (nodes: readonly NodeRow[], streams: readonly StreamRow[]): Problem[] {
  if (nodes.some(({ state }) => state === 'unreachable')) {
    return []
  }

  return ofStreams(
    streams.filter(stream => (stream.count?.shortSegments ?? 0) > 0 && !hasTooFewCopies(stream, nodes.length)),
    ['has segments with too few copies.', 'have segments with too few copies.'],
    {
      isSevere: false,
      text: 'The nodes copy these segments, as far as they have free disk space',
      runbook: 'CatenaryTooFewCopies'
    }
  )
}

function ofZones (streams: readonly StreamRow[]): Problem[] {
  const lopsided = streams.filter(({ count }) => count?.zoneMajority?.isAvoidable === true)

  return [...Map.groupBy(lopsided, ({ count }) => count?.zoneMajority?.zone)].flatMap(([zone, ofZone]) => {
    const where = zone === '' ? 'the zone without a name' : `zone ${zone}`
    return ofStreams(ofZone, [
      `has a majority of its copies in ${where}.`,
      `have a majority of their copies in ${where}.`
    ], {
      isSevere: false,
      text: 'A failure of that zone can stop writes. Copies move once nodes of the other zones are up and have space',
      runbook: 'CatenaryZoneHasMajority'
    })
  })
}

/** Returns the age of the last backup, or Infinity if no node knows of one. A node that is behind may miss the last. */
export function backupAgeMsOf (nodes: readonly NodeRow[]): number {
  return Math.min(...nodes.map(({ health }) => health?.backupAgeMs ?? 0).filter(ms => ms > 0))
}

function ofBackup (nodes: readonly NodeRow[]): Problem[] {
  const ageMs = backupAgeMsOf(nodes)

  return ageMs === Infinity || ageMs <= BACKUP_AGE_MS_MAX ? [] : [{
    isSevere: false,
    title: `The last backup is ${duration(ageMs)} old.`,
    text: 'A restore would lose everything since then.',
    command: undefined,
    runbook: 'CatenaryBackupOld'
  }]
}

function ofLevel (nodes: readonly NodeRow[]): Problem[] {
  const newer = nodes.flatMap(({ build }) => build != null && build.levelMax > build.level ? [build] : [])

  return newer.slice(0, 1).map(({ level }) => ({
    isSevere: false,
    title: 'An upgrade is unfinished.',
    text: `The cluster has level ${level}, and a higher one is supported by ${newer.length} of ${
      counted(nodes.length, 'node')
    }.`,
    command: 'catenary cluster upgrade --dry-run',
    runbook: 'CatenaryUpgradeUnfinished'
  }))
}

export function hasTooFewCopies ({ copies, wanted = 0 }: StreamRow, nodes: number): boolean {
  return Object.values(copies).filter(state => state === 'master' || state === 'copy').length < Math.min(wanted, nodes)
}

export function problemsOfNode (
  node: NodeRow,
  nodes: readonly NodeRow[],
  streams: readonly StreamRow[]
): Problem[] {
  const { peerId, state, freeBytes, overloadedMs, health } = node
  const title = titled('Node', peerId)
  if (state === 'unreachable') {
    return [ofUnreachable(node, nodes, streams)]
  }

  const {
    capacityBytes = 0,
    fullInMs = Infinity,
    syncSeconds = 0,
    limitShare = 0,
    refused = 0,
    invalidAnswers = 0,
    missingSegments = 0,
    lastCopies = 0,
    erasureSeconds = 0,
    compactionSeconds = 0,
    missedDeletes = 0,
    decidedSeconds = 0,
    archiveSeconds = 0,
    damagedObjects = 0,
    issuerSeconds = 0,
    certificateSeconds = Infinity,
    hasInvalidClaim = false
  } = health ?? {}
  const free = freeBytes ?? Infinity
  const isFullSoon = fullInMs < DAY_MS && free < capacityBytes / 2
  const found = (isFound: boolean, isSevere: boolean, runbook: string, predicate: string, text: string): Problem[] =>
    isFound
      ? [{
        isSevere,
        title: `${title} ${predicate}.`,
        text,
        command: 'catenary status',
        runbook,
        link: hashOf({ page: 'node', peerId })
      }]
      : []

  return [
    ...found(
      lastCopies > 0,
      true,
      'CatenaryRecordsLost',
      'has committed records that the other nodes have lost',
      `It keeps them in ${counted(lastCopies, 'segment')}, but readers don’t get them.`
    ),
    ...found(
      invalidAnswers > 0,
      true,
      'CatenaryInvalidData',
      'has received invalid data within the last hour',
      'It has read from other nodes instead. Its log on the page Events names the sender.'
    ),
    ...found(
      missingSegments > 0,
      true,
      'CatenarySegmentsMissing',
      `lacks ${counted(missingSegments, 'segment')}`,
      'No available node has a copy, so these records can’t be read.'
    ),
    ...found(
      free < Math.max(FREE_BYTES_MIN, capacityBytes / 10) || isFullSoon,
      free === 0,
      'CatenaryDiskSpaceLow',
      'is running out of disk space',
      `${size(free)} are left for new segments${
        isFullSoon ? `, which lasts ${duration(fullInMs)} at the current rate` : ''
      }.`
    ),
    ...found(
      limitShare > LIMIT_SHARE_MAX,
      false,
      'CatenarySystemLimitNear',
      'is near a limit of its system',
      'Its log on the page Events names the limit.'
    ),
    ...found(
      syncSeconds > SYNC_SECONDS_MAX,
      false,
      'CatenaryDiskSlow',
      'has a slow disk',
      `Its slowest syncs take ${duration(syncSeconds * 1000)}, and writers wait for them.`
    ),
    ...found(
      refused > 0,
      false,
      'CatenaryAppendsRefused',
      `has rejected ${counted(refused, 'append')} within five minutes`,
      'Its disk is too slow for the writes. Clients retry them.'
    ),
    ...found(
      overloadedMs != null,
      false,
      'CatenaryOverloaded',
      'is overloaded',
      'It has more work than CPU time, so clients wait.'
    ),
    ...found(
      decidedSeconds > DECIDED_SECONDS_MAX,
      false,
      'CatenaryTransactionStuck',
      "can't finish a committed transaction",
      'Readers see only part of it.'
    ),
    ...found(
      erasureSeconds > ERASURE_SECONDS_MAX,
      false,
      'CatenaryErasureLate',
      'still has data that should be erased',
      `The erasure has been due for ${duration(erasureSeconds * 1000)}.`
    ),
    ...found(
      compactionSeconds > COMPACTION_SECONDS_MAX,
      false,
      'CatenaryCompactionLate',
      "can't compact a stream",
      'Its log has the reason.'
    ),
    ...found(
      missedDeletes > 0,
      false,
      'CatenaryGroupMissedDeletes',
      'has a group that may have missed deletes',
      'Its log names the stream.'
    ),
    ...found(
      issuerSeconds > ISSUER_SECONDS_MAX,
      false,
      'CatenaryIssuerUnreachable',
      "can't download the keys of the token issuer",
      'Tokens with a new key can’t log in. Its log has the reason.'
    ),
    ...found(
      certificateSeconds < CERTIFICATE_SECONDS_MIN,
      certificateSeconds <= 0,
      'CatenaryCertificateExpires',
      'needs a new certificate for Kafka clients',
      'Its own certificate, or a CA of its clients, has expired or expires within a week.'
    ),
    ...[
      ...found(
        damagedObjects > 0,
        true,
        'CatenaryArchiveDamaged',
        `has found ${counted(damagedObjects, 'damaged segment')} in the archive`,
        'Reads of those records fail.'
      ),
      ...found(
        hasInvalidClaim,
        false,
        'CatenaryArchiveNotClaimed',
        'may not write to the archive',
        'Its disk fills up.'
      ),
      ...found(
        archiveSeconds > ARCHIVE_SECONDS_MAX,
        false,
        'CatenaryArchiveBehind',
        'has segments that wait for the archive',
        `The oldest one has waited for ${duration(archiveSeconds * 1000)}.`
      )
    ].map(problem => ({ ...problem, command: 'catenary archive status' }))
  ]
}

function ofUnreachable (
  { peerId, connected, others }: NodeRow,
  nodes: readonly NodeRow[],
  streams: readonly StreamRow[]
): Problem {
  const affected = streams.filter(stream => hasTooFewCopies(stream, nodes.length)).length
  // the metrics don't say which node is away
  const awayMs = nodes.filter(({ error }) => error != null).length > 1
    ? 0
    : Math.min(...nodes.flatMap(({ health }) => health?.awayMs ?? []))
  const alone = awayMs > 0 && awayMs < Infinity
    ? `No other node has been connected to it for ${duration(awayMs)}.`
    : 'No other node is connected to it.'
  const seen = connected === 0
    ? alone
    : `It is connected to ${connected} of ${
      counted(others, 'other node')
    }, so it may only be unreachable from this page.`
  const verb = affected === 1 ? 'has' : 'have'

  return {
    isSevere: true,
    title: `${titled('Node', peerId)} is unreachable.`,
    text: affected === 0 ? seen : `${seen} ${counted(affected, 'stream')} ${verb} too few copies.`,
    command: 'catenary status',
    runbook: connected === 0 ? 'CatenaryNodeDown' : 'CatenaryMemberAway',
    mark: 'peer'
  }
}

/** Returns one problem for all streams that have it. @param predicates - of one stream, and of several */
function ofStreams (
  streams: readonly StreamRow[],
  [one, several]: readonly [string, string],
  { text, ...problem }: Pick<Problem, 'isSevere' | 'text' | 'runbook'>
): Problem[] {
  const names = streams.map(({ name }) => name)

  return names.length === 0 ? [] : [{
    ...problem,
    title: names.length === 1 ? `Stream ${names[0]} ${one}` : `${counted(names.length, 'stream')} ${several}`,
    text: names.length === 1
      ? `${text}.`
      : `They are ${listed(names)}. ${text}.`,
    command: shell`catenary stream info ${names[0]!}`
  }]
}

function listed (names: readonly string[]): string {
  return `${names.slice(0, NAMED_MAX).join(', ')}${names.length > NAMED_MAX ? ' and more' : ''}`
}

function ofGroup ({ of, group, paused, deadLetters, oldestMs = 0 }: GroupRow): Problem[] {
  const title = `Group ${group} on ${of}`
  if (paused !== '') {
    return [{
      isSevere: false,
      title: `${title} is paused:`,
      text: `${paused}.`,
      command: shell`catenary group info ${of} ${group}`,
      runbook: 'CatenaryGroupPaused'
    }]
  }

  return [
    ...deadLetters === 0 ? [] : [{
      isSevere: false,
      title: `${title} has ${counted(deadLetters, 'dead letter')}.`,
      text: 'Its handler failed for them repeatedly.',
      command: shell`catenary group dead-letters ${of} ${group}`,
      runbook: 'CatenaryGroupDeadLetters'
    }],
    ...oldestMs < OLDEST_MS_MAX ? [] : [{
      isSevere: false,
      title: `${title} is ${duration(oldestMs)} behind.`,
      text: 'Its members are missing, too slow, or fail.',
      command: shell`catenary group members ${of} ${group}`,
      runbook: 'CatenaryGroupBehind'
    }]
  ]
}
