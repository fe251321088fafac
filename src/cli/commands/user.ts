import { Writable } from 'node:stream'
import { createInterface } from 'node:readline/promises'
import { DEFAULT_CLIENT_ID } from '../../access/user-quotas.js'
import { ITERATIONS_MAX, ITERATIONS_MIN, USER_PREFIX } from '../../access/users.js'
import { numberOption, sizeOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { formatSize } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { UsageError } from '../syntax/usage-error.js'
import { toText } from '../../chain/index.js'
import { BlockInput, findSources } from '../input/input.js'
import { shell } from '../../base/shell.js'
import type { UserSummary } from '../../protocols/admin/service.js'
import type { Terminal } from '../output/terminal.js'

/** A longer line of standard input is refused before it is read to its end. */
const LINE_BYTES_MAX = 64 * 1024

const name = { type: 'string', demandOption: true, describe: "the user's name, without User:" } as const
const rate = (verb: string): ReturnType<typeof sizeOption> =>
  sizeOption(0, Number.MAX_SAFE_INTEGER, `set only a quota: bytes that the user may ${verb} per second; 0 removes it`)

export const command = defineCommand('user', 'manage the named users of Kafka clients', {
  commands: [
    defineCommand('set <name>', "set a user's password, which is read from standard input, or its quotas", {
      options: cli =>
        cli
          .positional('name', name)
          .option('iterations', {
            ...numberOption(
              { min: ITERATIONS_MIN, max: ITERATIONS_MAX, whole: true },
              "iterations of the password's hash"
            ),
            isAdvanced: true
          })
          .option('producer-byte-rate', rate('write'))
          .option('consumer-byte-rate', rate('read'))
          .example('$0 user set billing', 'ask for the password')
          .example('$0 user set billing --producer-byte-rate 1MiB', 'limit its writes at each node'),
      run: ({ name, iterations, producerByteRate, consumerByteRate }) => async ({ client, terminal, output }) => {
        const isQuota = producerByteRate != null || consumerByteRate != null
        const change = isQuota ? { producerByteRate, consumerByteRate } : { password: await readPassword(terminal) }
        await client.users.set(name, { ...change, iterations, signal: terminal.interrupt })
        await output.summary({ name }, [`set the ${isQuota ? 'quota' : 'password'} of ${USER_PREFIX}${name}`])
      }
    }),
    defineCommand('list', 'list the users that have a password or a quota', {
      example: '',
      run: () => async ({ client, terminal, output }) => {
        const users = await client.users.list({ signal: terminal.interrupt })
        const table = makeTable(['user', 'passwords', 'writes', 'reads'])
        for (const user of users) {
          const { mechanisms, producerByteRate, consumerByteRate } = user
          const rates = [producerByteRate, consumerByteRate].map(bytes => bytes == null ? '' : `${formatSize(bytes)}/s`)
          table.push([labelOf(user), mechanisms.join(', '), ...rates])
        }
        await output.result({ users }, users.length === 0 ? 'no users' : table.toString())
      }
    }),
    defineCommand('remove <name>', "remove a user's passwords and quotas, and close the connections that used them", {
      example: 'billing',
      options: cli => cli.positional('name', name),
      run: ({ name }) => async ({ client, terminal, output }) => {
        await client.users.remove(name, { signal: terminal.interrupt })
        await output.summary({ name }, [`removed ${USER_PREFIX}${name}`])
        output.note(`its permissions stay. To end them: ${shell`catenary revoke ${USER_PREFIX + name} '*'`}`)
      }
    })
  ]
})

function labelOf ({ name = '(default)', clientId, isShared }: UserSummary): string {
  if (clientId == null) {
    return name
  }
  const user = isShared === true ? '(all users)' : name

  return `${user}, client id ${clientId === DEFAULT_CLIENT_ID ? '(default)' : clientId}`
}

/** Returns the first line of standard input. On a terminal, the typed characters aren't echoed. */
async function readPassword (terminal: Terminal): Promise<string> {
  const { stdin, interrupt } = terminal
  const read = 'isTTY' in stdin && stdin.isTTY === true ? typedLine : firstLine
  const line = await read(terminal)
  interrupt.throwIfAborted()
  if (line === '') {
    throw new UsageError('no password given: type it, or pass it as the first line of standard input')
  }

  return line
}

async function typedLine ({ stdin, stderr, interrupt }: Terminal): Promise<string> {
  const output = new Writable({
    write: (_chunk, _encoding, done) => {
      done()
    }
  })
  const lines = createInterface({ input: stdin, output, terminal: true, signal: interrupt })
  stderr.write('Password: ')
  const { value: line = '' } = await lines[Symbol.asyncIterator]().next() as { value?: string }
  lines.close()
  stderr.write('\n')

  return line
}

async function firstLine (terminal: Terminal): Promise<string> {
  const options = { binary: false, crlf: true, skip: 0, recordBytesMax: LINE_BYTES_MAX, interrupt: terminal.interrupt }
  for await (const [line] of new BlockInput(await findSources([], terminal), options).blocks()) {
    return toText(line!)
  }

  return ''
}
