import { numberOption, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { NODES_MAX } from '../options/layout.js'
import { webOrigin } from '../../node/start/validators.js'
import { asUsage, UsageError } from '../syntax/usage-error.js'
import { KAFKA_DEFAULTS_OPTIONS } from './kafka/kafka.js'

export const command = defineCommand('testnet', 'run a cluster on this machine until Ctrl-C', {
  example: '--kafka --console',
  options: cli =>
    cli
      .option(
        'nodes',
        numberOption({ min: 1, max: NODES_MAX, whole: true }, 'number of nodes of a new cluster [default: 3]')
      )
      .option(
        'data',
        textOption('directory of the cluster and its data [default: ./testnet, with --demo a temporary one]')
      )
      .option('demo', {
        type: 'boolean',
        default: false,
        describe: 'run a demo instead: append, kill the master midway, read everything back, and verify it'
      })
      .option('kafka', {
        type: 'boolean',
        default: false,
        describe: 'also serve Kafka clients, at the ports from 9092 on if they are free'
      })
      .option('num-partitions', KAFKA_DEFAULTS_OPTIONS.numPartitions)
      .option('auto-create-topics', KAFKA_DEFAULTS_OPTIONS.autoCreateTopics)
      .option('archiving', {
        type: 'boolean',
        default: false,
        describe: 'move sealed segments to an archive, in the folder archive of the directory'
      })
      .option('input', textOption('file whose lines the demo appends'))
      .option('http-api-origin', {
        value: 'origin',
        array: true,
        describe: 'origin whose web pages may use the HTTP API, such as http://localhost:5173; can be repeated',
        coerce: (origins: readonly string[]) =>
          origins.map(one => asUsage(() => webOrigin.needed.check(one, 'its value')))
      })
      .option('console', {
        type: 'boolean',
        default: false,
        describe: 'also serve a web page that shows the cluster and verifies its streams'
      })
      .example('$0 testnet --demo', 'show that a killed node loses nothing'),
  runLocally: (
    { nodes, data, demo, input, kafka, numPartitions: partitions, autoCreateTopics, console, archiving, httpApiOrigin }
  ) => {
    if (input != null && !demo) {
      throw new UsageError('--input requires --demo')
    }
    if (console && demo) {
      throw new UsageError("--console and --demo can't be combined: the demo stops its nodes when it is done")
    }
    if ((kafka || archiving) && demo) {
      throw new UsageError(`--${kafka ? 'kafka' : 'archiving'} and --demo can't be combined`)
    }
    if (httpApiOrigin != null && demo) {
      throw new UsageError("--http-api-origin and --demo can't be combined")
    }
    const kafkaDefaults = partitions == null && autoCreateTopics == null ? undefined : { partitions, autoCreateTopics }
    if (kafkaDefaults != null && !kafka) {
      throw new UsageError('--num-partitions and --auto-create-topics require --kafka')
    }
    return async ({ backend, terminal, output }) => {
      await backend.testnet(
        { nodes, data, demo, input, kafka, kafkaDefaults, console, archive: archiving, httpApiOrigins: httpApiOrigin },
        terminal,
        output
      )
    }
  }
})
