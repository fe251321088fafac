import { onOneLine } from '../../../base/visible.js'
import { defineCommand } from '../../command.js'
import { formatDuration, formatSize } from '../../syntax/sizes.js'
import { makeTable } from '../../output/table.js'

export const command = defineCommand('transaction', 'list and abort unfinished transactions', {
  commands: [
    defineCommand('list', 'list the transactions that are open, or committed and still being written', {
      example: '',
      run: () => async ({ client, terminal, output }) => {
        const transactions = await client.transactions.list({ signal: terminal.interrupt })
        const table = makeTable(['id', 'peer', 'state', 'age', 'staged', 'waits for'])
        for (const { id, peer, phase, ageMs, bytes, waitsFor = '' } of transactions) {
          table.push([onOneLine(id), peer, phase, formatDuration(ageMs), formatSize(bytes), onOneLine(waitsFor)])
        }
        const errors = new Set(
          transactions.flatMap(({ waitsFor, error }) => error == null ? [] : onOneLine(`${waitsFor}: ${error}`))
        )
        await output.result(
          { transactions },
          transactions.length === 0 ? 'no transaction is unfinished' : [table.toString(), ...errors].join('\n')
        )
      }
    }),
    defineCommand('abort <id>', 'abort the open transaction of a Kafka producer, as its timeout would', {
      options: cli =>
        cli
          .positional('id', { type: 'string', demandOption: true, describe: "the producer's transactional id" })
          .example('$0 transaction abort billing-7', 'discard what billing-7 has sent since its last commit'),
      run: ({ id }) => async ({ client, terminal, output }) => {
        await client.transactions.abort(id, { signal: terminal.interrupt })
        await output.result({ aborted: id }, `aborted the transaction of ${onOneLine(id)}`)
      }
    })
  ]
})
