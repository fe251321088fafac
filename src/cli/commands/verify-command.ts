/** The command `stream verify`, which verifies a stream in the cluster, in an archive or in a published log. */
import { isHashId, ownNameOf } from '../../chain/index.js'
import { checkPartitionList } from '../../chain/proofs/partition-link.js'
import { textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { archiveOptions, withArchive } from './backup/from-archive.js'
import { onePartition } from '../options/open-stream.js'
import { checkToken, logPlace } from '../syntax/place.js'
import { Progress } from '../output/progress.js'
import { describeRecovery, recoveryJson } from '../options/recoveries.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import { UsageError } from '../syntax/usage-error.js'
import { verifyPipelines } from './pipelines/pipeline.js'
import { withStream } from '../options/stream-argument.js'
import { shell } from '../../base/shell.js'
import type { Stream, VerifyOptions, VerifyResult } from '../../api/surface.js'
import type { Archive } from '../../features/backup/offline/index.js'
import type { Output, Terminal } from '../output/terminal.js'

export const verifyCommand = defineCommand('verify <stream>', "verify a stream's whole chain, from its genesis", {
  example: 'orders',
  options: cli =>
    withStream(cli)
      .option('has', {
        type: 'string',
        array: true,
        describe:
          'token that the stream must contain, such as the one that an earlier check has printed; repeat it for more',
        coerce: (tokens: string[]) => tokens.map(checkToken)
      })
      .option('lineage', {
        type: 'boolean',
        default: false,
        describe: 'also verify that the records of each pipeline come from its source, in order and without duplicates'
      })
      .option(
        'log',
        textOption(
          'URL or directory of a published log, which must contain the hash of every record up to its checkpoint'
        )
      )
      .options(archiveOptions).requires('accept-erased', 'archive').requires('run', 'archive').conflicts(
        'archive',
        'log'
      ),
  runLocally: given => {
    if (given.archive != null && given.lineage) {
      throw new UsageError("--lineage can't be combined with --archive")
    }
    return withArchive(given, async (archive, { terminal, output }) => {
      await verifyArchived(archive, given.stream, given.has ?? [], terminal, output)
    })
  },
  run: ({ stream: name, has = [], lineage, log }) => async ({ client, options, terminal, output }) => {
    const stream = await client.openStream(name, { signal: terminal.interrupt })
    if (log != null) {
      onePartition(stream, 'A transparency log')
    }
    await verifyAll(stream, { has, isSigned: options.trust !== 'node' }, terminal, output)
    if (lineage) {
      await verifyPipelines(client, name, terminal, output)
    }
    if (log != null) {
      await verifyPublished(stream, log, terminal, output)
    }
  }
})

/** What a check of one partition demands, and what it can rely on. */
interface Check {
  /** the tokens of `--has`, which may belong to other partitions */
  readonly has: readonly string[]
  /** false if the signatures of the seals aren't verified */
  readonly isSigned: boolean
}

async function verifyAll (stream: Stream, check: Check, terminal: Terminal, output: Output): Promise<void> {
  checkPartitions(stream)
  const all = []
  for (const partition of stream.partitions) {
    all.push(await verifyStream(partition, partition.name, check, terminal, output))
  }
  demandTokens(stream.name, check.has, all.map(({ result }) => result))
  await output.result(
    stream.partitions.length > 1 ? { partitions: all.map(({ result }) => result) } : all[0]!.result,
    all.map(({ text }) => text).join('\n\n')
  )
}

/** Checks the cluster's list of partitions, which must be in order and without a gap. */
function checkPartitions ({ id, name, partitions }: Stream): void {
  if (partitions.length === 1) {
    return
  }
  const geneses = partitions.map(partition => {
    if (partition.genesis == null) {
      throw new Error(
        `no node has returned the first description of ${partition.id}, so nothing shows that it is a partition of ${name}. Try again, or verify each partition on its own`
      )
    }
    return partition.genesis
  })
  const wrong = checkPartitionList(id, geneses).findIndex((number, index) => number !== index)
  if (wrong !== -1) {
    throw new Error(
      `the cluster lists ${
        partitions[wrong]!.id
      } as partition ${wrong} of ${name}, but it wasn't created as that partition. Don't trust this cluster's list of partitions`
    )
  }
}

/** @throws unless each token was found in one of the partitions */
function demandTokens (
  name: string,
  tokens: readonly string[],
  results: ReadonlyArray<Pick<VerifyResult, 'found' | 'trimmed'> & { readonly recoveries: readonly object[] }>
): void {
  const missing = tokens.filter(token => !results.some(({ found }) => token in found))
  if (missing.length === 0) {
    return
  }
  const causes = ['the stream was rewritten or cut off', 'the token is of another stream']
  if (results.some(({ trimmed }) => trimmed != null)) {
    causes.push("the record was trimmed or compacted, so that it can't be checked")
  }
  if (results.some(({ recoveries }) => recoveries.length > 0)) {
    causes.push('a recovery has lost the record')
  }

  throw new Error(
    `the chain of ${name} doesn't contain ${missing.join(', ')}. Either ${
      causes.join(', or ')
    }. To see which part is unchanged, pass only your other tokens`
  )
}

async function verifyArchived (
  archive: Archive,
  name: string,
  has: readonly string[],
  terminal: Terminal,
  output: Output
): Promise<void> {
  const { partitions, missing } = await archive.openPartitions(name, { signal: terminal.interrupt })
  const isWhole = partitions.length + missing.length > 1
  const check = { has, isSigned: true }
  const all = []
  const unproven: string[] = []
  for (const stream of partitions) {
    const { result, text } = await verifyStream(stream, ownNameOf(stream.settings), check, terminal, output)
    all.push({
      result,
      text:
        `${text}\nnot checked: whether later records are missing here. To check that, pass a recent token: --has <token>`
    })
    if (isWhole && stream.settings.partition != null && result.partitionOf == null) {
      unproven.push(`nothing here proves that ${stream.name} (${stream.id}) is a partition of this stream`)
    }
  }
  demandTokens(name, has, all.map(({ result }) => result))
  const notes = [
    ...missing.map(number => `partition ${number} has no objects: it is empty, new, or withheld`),
    ...unproven
  ]
  await output.result(
    isWhole ? { partitions: all.map(({ result }) => result), missing } : all[0]!.result,
    [...all.map(({ text }) => text), ...notes.length === 0 ? [] : [notes.join('\n')]].join('\n\n')
  )
  // Unproven partitions are only an error if the stream was given by its id. If it was given by its name, nothing
  // proves that any partition belongs to that name, so the note above is enough.
  if (unproven.length > 0 && isHashId(name)) {
    throw new Error(`${unproven[0]}. If the stream's owner confirms that id, verify it on its own`)
  }
}

async function verifyStream<Result extends VerifyResult> (
  stream: { verify(options: Pick<VerifyOptions, 'find' | 'signal' | 'onProgress'>): Promise<Result> },
  name: string,
  { has, isSigned }: Check,
  terminal: Terminal,
  output: Output
): Promise<{ result: Omit<Result, 'recoveries'> & { recoveries: object[] }, text: string }> {
  const signal = terminal.interrupt
  const progress = new Progress(terminal, output, 'verified {bar} {percentage}% {value}/{total}', 1)
  const startedAt = performance.now()

  const result = await stream.verify({
    find: has,
    signal,
    onProgress: ({ height, end }) => {
      progress.update(height, end)
    }
  })
    .finally(() => {
      progress.stop()
    })
  const seconds = (performance.now() - startedAt) / 1000
  const { entries, certificates, recoveries, survivors } = result
  const lines = [
    `verified ${name}: ${formatCount(entries.data, 'record')} in ${formatCount(result.segments, 'segment')}, ${
      formatSize(result.bytes)
    } in ${seconds.toFixed(2)} s`,
    ...(result.trimmed == null
      ? []
      : [
        `the first ${formatCount(result.trimmed.segments, 'segment was', 'segments were')} ${
          survivors == null ? 'trimmed' : 'compacted'
        }: verified ${isSigned ? 'their seals, and ' : ''}all records since height ${result.trimmed.to}`
      ]),
    ...(survivors == null
      ? []
      : [
        `verified their ${formatCount(survivors.records, 'survivor')}, ${formatSize(survivors.bytes)}${
          survivors.erased > 0 ? `, of which ${survivors.erased} erased` : ''
        }`
      ]),
    result.genesis
      ? `the chain begins with the id ${result.stream}`
      : "not checked: the stream's id, because no node has the stream's first description",
    isSigned
      ? `${formatCount(certificates, 'certificate')}: each seal is signed by a majority of its segment's copies${
        recoveries.length > 0 ? ', except for these' : ''
      }`
      : "not checked: the nodes' signatures, because of --trust node",
    ...recoveries.map(recovery => `recovery ${describeRecovery(recovery)}`),
    ...(result.erased > 0
      ? [
        `the data of ${formatCount(result.erased, 'record')} was erased`,
        `not checked: whether those erasures were justified. To list them: ${shell`catenary stream erasures ${name}`}`
      ]
      : []),
    ...(result.locked ? ['the stream is locked'] : []),
    ...tokenLines(result)
  ]

  return { result: { ...result, recoveries: recoveries.map(recoveryJson), seconds }, text: lines.join('\n') }
}

/** Describes how far the earlier tokens show that the history is unchanged, and names the token to keep. */
function tokenLines ({ found, token, survivors }: VerifyResult): string[] {
  const heights = Object.values(found).sort((a, b) => a - b)
  const lines: string[] = []
  if (heights.length === 0) {
    lines.push('not checked: whether the stream was rewritten. To check that, pass an earlier token: --has <token>')
  } else {
    const last = heights.at(-1)!
    lines.push(`nothing up to a given token was rewritten since you got it. Their heights: ${heights.join(', ')}`)
    if (token != null && !(token in found)) {
      lines.push(`not checked: whether records after height ${last} were rewritten`)
    }
    if (survivors != null) {
      lines.push("not checked: whether the survivors were rewritten, because the chain doesn't contain them")
    }
  }
  lines.push(token == null ? 'there is no record, and so no token to keep' : `token to keep: ${token}`)

  return lines
}

async function verifyPublished (
  stream: Stream,
  log: string,
  { cwd, interrupt: signal }: Terminal,
  output: Output
): Promise<void> {
  const { verifyLog } = await import('../../features/publish/index.js')
  const result = await verifyLog(stream, { log: logPlace(cwd, log), signal })
  await output.result(
    result,
    [
      `verified the log ${result.origin}: it has the hashes of the first ${
        formatCount(result.size, 'entry', 'entries')
      } of ${stream.name}${result.from > 0 ? `, of which ${result.from} were trimmed and could not be compared` : ''}`,
      ...result.lost > 0
        ? [
          `${
            formatCount(result.lost, 'entry', 'entries')
          } in it could not be compared, because a recovery has cut them off`
        ]
        : [],
      ...result.unexplainedFrom == null ? [] : [
        `not checked: whether the records from height ${result.unexplainedFrom} on were rewritten. The log declares their entries lost, although the stream's recovery has cut at a greater height`
      ],
      `its checkpoint is signed by ${result.key}`,
      "not checked: the witnesses' signatures, and whether that is the right key. Compare it with the key that you know"
    ].join('\n')
  )
}
