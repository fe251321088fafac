import { GRANTED_RIGHTS, INCLUDED_IN } from '../../access/rules.js'
import { defineCommand } from '../command.js'
import { rightsOption, streams, subject } from '../options/permission-arguments.js'
import { resolveKey } from '../options/key-arguments.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Client, RevokeOptions } from '../../api/surface.js'
import type { Output, Terminal } from '../output/terminal.js'

export const command = defineCommand('revoke <subject> <streams>', 'revoke permissions', {
  example: "@team 'orders.*' --rights append",
  options: cli =>
    cli
      .positional('subject', subject)
      .positional('streams', streams)
      .option('rights', rightsOption(GRANTED_RIGHTS, 'rights to revoke, separated by commas [default: all]')),
  run: ({ subject: whom, streams, rights }) => async ({ client, terminal, output }) => {
    const subject = await resolveKey(whom, { client, terminal, output })
    await revoke(client, onlyGiven({ subject, streams, rights }), terminal, output)
  }
})

export async function revoke (
  client: Client,
  options: RevokeOptions,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const height = await client.access.revoke({ ...options, signal: terminal.interrupt })
  await output.summary({ ...options, height }, [
    `revoked ${options.rights?.join(', ') ?? 'all rights'} on ${options.streams} from ${options.subject}`
  ])

  // the revocation has succeeded, even if this list is unavailable
  const entries = await client.access.list({ pattern: options.streams, signal: terminal.interrupt }).catch(() => [])
  const wider = (options.rights ?? []).flatMap(right =>
    INCLUDED_IN[right].filter(other => !options.rights!.some(own => own === other)) as string[]
  )
  for (const { right, pattern } of entries.filter(({ subject, right }) =>
    subject === options.subject && wider.includes(right)
  )) {
    output.note(`${options.subject} still has ${right} on ${pattern}, which includes the revoked rights`)
  }
  const keys: readonly string[] = await client.cluster.recoveryKeys({ signal: terminal.interrupt }).catch(() => [])
  if (keys.includes(options.subject)) {
    output.note(
      `warning: ${options.subject} is still a recovery key, and can sign recoveries. Replace it with catenary cluster recovery-keys`
    )
  }
}
