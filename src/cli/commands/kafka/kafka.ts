import { PARTITIONS_MAX } from '../../../chain/index.js'
import { makePassword, PASSWORD_MS_MAX } from '../../../features/logins/signed-password.js'
import { loadKey, signerOf } from '../../../transport/keys.js'
import { numberOption, untilOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { UsageError } from '../../syntax/usage-error.js'
import { followContext } from '../../contexts.js'
import { compareCommand } from './compare.js'

/** the options that change the cluster's defaults for topics */
export const KAFKA_DEFAULTS_OPTIONS = {
  numPartitions: numberOption(
    { min: 1, max: PARTITIONS_MAX, whole: true },
    "Kafka's num.partitions: partitions of a topic for which the client names no number [at first: 1]"
  ),
  autoCreateTopics: {
    type: 'boolean',
    describe: "Kafka's auto.create.topics.enable: create a topic when a client first names it [at first: on]"
  }
} as const

export const command = defineCommand('kafka', 'log Kafka clients in, set defaults for topics, and check a move', {
  commands: [
    defineCommand('login', "print a Kafka client's user name and password, which have the permissions of your key", {
      required: '--until <time>',
      options: cli =>
        cli
          .option('until', {
            ...untilOption('when the password expires, at most a year from now'),
            demandOption: true
          })
          .example('$0 kafka login --key shipper.key --until 90d', 'for a client with the permissions of shipper.key'),
      needs: () => ({
        withoutKey: 'a password has the permissions of a key, and there is none. Create one: catenary key new'
      }),
      run: ({ until }) => {
        const forMs = until.getTime() - Date.now()
        if (forMs <= 0 || forMs > PASSWORD_MS_MAX) {
          throw new UsageError(`invalid time ${until.toISOString()}: expected at most a year from now`)
        }
        return async ({ client, keyFile, terminal, output }) => {
          const { cluster } = await client.cluster.catalog({ signal: terminal.interrupt })
          const signer = signerOf(await loadKey(keyFile!))
          const password = await makePassword(signer, cluster, until.getTime())
          await output.result(
            { username: signer.peerId, password, until: until.toISOString() },
            `sasl.username=${signer.peerId}\nsasl.password=${password}`
          )
          output.note('to be used with security.protocol=SASL_SSL and sasl.mechanism=PLAIN. Keep the password secret')
        }
      }
    }),
    defineCommand('defaults', "show or change the cluster's defaults for topics", {
      options: cli =>
        cli
          .option('num-partitions', KAFKA_DEFAULTS_OPTIONS.numPartitions)
          .option('auto-create-topics', KAFKA_DEFAULTS_OPTIONS.autoCreateTopics)
          .example('$0 kafka defaults --num-partitions 6', 'give new topics six partitions')
          .example('$0 kafka defaults --no-auto-create-topics', 'create topics only on request'),
      run: ({ numPartitions: partitions, autoCreateTopics }) => async context => {
        await followContext(context)
        const { client: { cluster }, terminal: { interrupt: signal }, output } = context
        if (partitions != null || autoCreateTopics != null) {
          await cluster.setKafkaDefaults({ partitions, autoCreateTopics, signal })
        }
        const defaults = await cluster.kafkaDefaults({ signal })
        await output.result(
          defaults,
          `num.partitions=${defaults.partitions}\nauto.create.topics.enable=${defaults.autoCreateTopics}`
        )
      }
    }),
    compareCommand
  ]
})
