import { resolve } from 'node:path'
import { formatCount } from '../../../base/format-count.js'
import { compareClusters } from '../../../features/mirror/compare.js'
import { MirrorReader } from '../../../features/mirror/mirror-reader.js'
import { defineCommand } from '../../command.js'
import { AdvisedError } from '../../output/unfinished-error.js'
import { textOption } from '../../syntax/arguments.js'
import { UsageError } from '../../syntax/usage-error.js'
import type { CompareReport } from '../../../features/mirror/compare.js'
import type { Difference } from '../../../features/mirror/types.js'

export const compareCommand = defineCommand('compare <file>', "check that MirrorMaker's copy is complete", {
  options: cli =>
    cli
      .positional('file', { type: 'string', demandOption: true, describe: 'the file with which MirrorMaker runs' })
      .option(
        'kafka-home',
        textOption("folder of Kafka's installation, whose client reads both clusters [default: KAFKA_HOME]")
      )
      .option('set-offsets', {
        type: 'boolean',
        describe: "correct the offsets of the copy's groups, if nothing else differs"
      })
      .option('allow-deleted', {
        type: 'boolean',
        describe: 'accept that the copy has deleted its oldest records, unless a group still needs them'
      })
      .example('$0 kafka compare mirror.properties --kafka-home /opt/kafka', 'compare all records and groups'),
  runLocally:
    ({ file, kafkaHome, setOffsets, allowDeleted }) =>
    async ({ terminal: { cwd, env, interrupt: signal }, output }) => {
      const home = kafkaHome ?? env.KAFKA_HOME
      if (home == null) {
        throw new UsageError("name the folder of Kafka's installation, with --kafka-home or KAFKA_HOME")
      }
      await using reader = await MirrorReader.start({
        file: resolve(cwd, file),
        kafkaHome: resolve(cwd, home),
        env,
        signal
      })
      const onTopic = (topic: string): void => output.note(`comparing ${topic}`)
      const report = await compareClusters(reader, { setOffsets, allowDeleted, onTopic })
      const { differences, copy } = report
      const complete = differences.length === 0
      await output.result({ complete, ...report }, (complete ? summaryOf(report) : differences.map(lineOf)).join('\n'))
      if (!complete) {
        const failure = new Error(
          `The copy on ${copy} is not complete: ${formatCount(differences.length, 'difference')}`
        )
        throw new AdvisedError(failure, adviceFor(report))
      }
    }
})

function summaryOf (report: CompareReport): string[] {
  const { source, copy, topics, groups, records, olderRecords, deletedRecords, offsetsSet } = report

  return [
    `The copy on ${copy} is complete: ${formatCount(records, 'record')} in ${formatCount(topics.length, 'topic')}.`,
    `These topics were compared: ${topics.join(', ')}.`,
    groups.length === 0
      ? 'No selected group has offsets in these topics.'
      : `These groups continue with the same records: ${groups.join(', ')}.`,
    ...offsetsSet === 0 ? [] : [`${formatCount(offsetsSet, 'offset was', 'offsets were')} corrected.`],
    ...deletedRecords === 0
      ? []
      : [`The copy lacks ${formatCount(deletedRecords, 'older record')}, as you have allowed.`],
    ...olderRecords === 0
      ? []
      : [`The copy also has ${formatCount(olderRecords, 'older record')} that ${source} has deleted.`]
  ]
}

function lineOf ({ topic, partition, message }: Difference): string {
  const place = partition == null ? topic : `${topic}, partition ${partition}`

  return place == null ? `${message}.` : `${place}: ${message}.`
}

function adviceFor ({ differences, source, copy }: CompareReport): string {
  if (differences.some(({ kind }) => kind === 'in use')) {
    return `Stop the producers and consumers on ${source} and ${copy}, let MirrorMaker catch up, and compare again.`
  }
  if (differences.some(({ kind }) => kind === 'unseen')) {
    return `Correct or remove that entry. If it is right, check the file's exclusions, and your permissions on ${source}.`
  }
  if (differences.some(({ kind }) => kind === 'uncommitted')) {
    return 'Let MirrorMaker run until it has ended its transaction, and compare again.'
  }
  if (differences.every(({ kind }) => kind === 'group')) {
    return 'All records are there. To correct the groups, stop MirrorMaker, and compare again with --set-offsets.'
  }
  if (differences.every(({ kind }) => kind === 'group' || kind === 'deleted')) {
    return "Check the copy's retention. If you no longer need these records, compare again with --allow-deleted."
  }

  return 'Let MirrorMaker catch up, and look for errors in its log. If a difference remains, see docs/operations/moving.md.'
}
