import { mkdir } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { InvalidArgumentError, WrongDirectoryError } from '../../base/errors.js'
import { ownKeyFile } from '../../api/find-cluster.js'
import { loadKey, makeKey, peerIdOf } from '../../transport/keys.js'
import { defineCommand } from '../command.js'
import { formatCount } from '../syntax/sizes.js'

export const command = defineCommand('key', 'create keys and key groups', {
  commands: [
    defineCommand('new [file]', 'create a private key, and print its peer id', {
      example: 'shipper.key',
      options: cli =>
        cli.positional('file', {
          type: 'string',
          describe: 'file to create [default: CATENARY_KEY, or ~/.config/catenary/key]'
        }),
      runLocally: ({ file }) => async ({ terminal, output }) => {
        const path = file == null ? ownKeyFile(terminal.env) : resolve(terminal.cwd, file)
        await mkdir(dirname(path), { recursive: true, mode: 0o700 })
        const peerId = await makeKey(path).then(peerIdOf, async (err: unknown) => {
          throw err instanceof WrongDirectoryError
            ? new InvalidArgumentError(
              `${path} already exists, and is never overwritten. Its peer id is ${peerIdOf(await loadKey(path))}`,
              { cause: err }
            )
            : err
        })
        await output.result({ peerId, key: path }, peerId)
        output.note(`created the private key ${path}. Keep it secret: it grants the permissions of ${peerId}`)
      }
    }),
    defineCommand('group <name> [peers..]', 'set the members of a key group', {
      example: '@team 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN',
      options: cli =>
        cli
          .positional('name', { type: 'string', demandOption: true, describe: 'name of the group, with its @: @team' })
          .positional('peers', {
            type: 'string',
            array: true,
            default: [] as string[],
            describe:
              'peer ids of all members, or User:NAME, which replace the previous ones; without any, the group is deleted'
          }),
      run: ({ name, peers }) => async ({ client, terminal, output }) => {
        const height = await client.access.group({ name, peers, signal: terminal.interrupt })
        await output.summary({ name, peers, height }, [
          peers.length === 0 ? `deleted ${name}` : `${name} has ${formatCount(peers.length, 'member')}`
        ])
      }
    })
  ]
})
