import { makePassword, PASSWORD_MS_MAX } from '../../kafka/login.js'
import { loadKey, signerOf } from '../../transport/keys.js'
import { untilOption } from '../arguments.js'
import { defineCommand } from '../command.js'
import { UsageError } from '../usage-error.js'

export const command = defineCommand('kafka', 'log Kafka clients in', {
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
    })
  ]
})
