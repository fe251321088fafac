import { isGroupName } from '../../access/rules.js'
import { resolveSubject } from '../../access/users.js'
import { isPeerId } from '../../chain/index.js'
import { accessAt } from '../proofs/access-before.js'
import { positionOption, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { formatSize, formatTime } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { formatCount } from '../../base/format-count.js'
import { learnKeyNames, resolveKey } from '../options/key-arguments.js'
import { UsageError } from '../syntax/usage-error.js'
import { nodeInTable } from '../output/addresses.js'
import { grantRows } from '../../access/grant-rows.js'
import { shell } from '../../base/shell.js'
import type { Entry } from '../../access/entries.js'

export const command = defineCommand('access [about]', 'show effective permissions and their source', {
  example: 'orders',
  options: cli =>
    cli
      .positional('about', {
        type: 'string',
        describe: 'a peer id, User:NAME, a key group such as @team, a stream name, or a prefix followed by *'
      })
      .option('for', textOption('show only what this key may do: its name or its peer id'))
      .option(
        'at',
        positionOption('show earlier permissions, as of this position in the catalog; only for operators')
      ),
  run: ({ about: given, for: key, at }) => async ({ client, terminal, output }) => {
    const about = given == null ? undefined : resolveSubject(given).subject
    const isGroup = about != null && isGroupName(about)
    let asked: { peer?: string, pattern?: string } = {}
    if (about != null && !isGroup) {
      asked = isPeerId(about) ? { peer: about } : { pattern: about }
    }
    if (key != null) {
      if (asked.peer != null) {
        throw new UsageError('name the key only once: as the argument, or with --for')
      }
      asked.peer = resolveSubject(await resolveKey(key, { client, terminal, output })).subject
    }
    const all = at == null
      ? await client.access.list({ ...asked, signal: terminal.interrupt })
      : await accessAt(client, at, asked, terminal.interrupt)
    const entries = isGroup ? all.filter(({ subject }) => subject === about) : all
    await learnKeyNames({ client, terminal, output })
    if (!output.isJson) {
      await client.status({ signal: terminal.interrupt }) // The client learns the names of the nodes from this call.
    }
    if (key == null && about != null && [...output.keyNames.values()].includes(about)) {
      output.note(
        `this is about the stream ${about}. For the key with that name, run: ${shell`catenary access --for ${about}`}`
      )
    }
    // A key without a name keeps its whole peer id, which `revoke` needs.
    const shown = (peer: string): string => output.nameOf(peer) == null ? peer : nodeInTable(peer, output)
    const table = makeTable(['subject', 'rights', 'streams', 'quota', 'expires', 'granted by'])
    for (const { subject, right, pattern, quota, until, by, height, acl, requester } of grantRows(entries)) {
      table.push([
        shown(subject),
        acl == null ? right : `${right} (ACL: ${acl})`,
        pattern,
        quotaInWords(quota),
        until == null ? '' : formatTime(until),
        by == null
          ? "the stream's settings"
          : `${shown(by)}${requester == null ? '' : ` for ${shown(requester)}`}, at height ${height} of the catalog`
      ])
    }
    await output.result({ entries }, entries.length === 0 ? 'no permissions that you can see' : table.toString())
  }
})

function quotaInWords (
  { diskSpaceBytes, streams, bytesPerSecond, recordsPerSecond }: NonNullable<Entry['quota']> = {}
): string {
  return [
    diskSpaceBytes == null ? '' : formatSize(diskSpaceBytes),
    streams == null ? '' : `${formatCount(streams, 'stream')}`,
    bytesPerSecond == null ? '' : `${formatSize(bytesPerSecond)}/s`,
    recordsPerSecond == null ? '' : `${formatCount(recordsPerSecond, 'record')}/s`
  ].filter(text => text !== '').join(', ')
}
