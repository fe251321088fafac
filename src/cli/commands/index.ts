import type { Definition } from '../command.js'

/** The files of all commands, in the order of `catenary --help`. */
const FILES: Readonly<Record<string, () => Promise<{ readonly command: Definition }>>> = {
  testnet: async () => await import('./testnet.js'),
  cluster: async () => await import('./cluster.js'),
  node: async () => await import('./node.js'),
  status: async () => await import('./status.js'),
  top: async () => await import('./top.js'),
  console: async () => await import('../../features/console/commands/console.js'),
  bench: async () => await import('./bench.js'),
  completion: async () => await import('./completion.js'),
  scrub: async () => await import('./scrub.js'),
  archive: async () => await import('../../features/archive/commands/archive.js'),
  backup: async () => await import('../../features/backup/commands/backup.js'),
  restore: async () => await import('../../features/backup/commands/restore.js'),
  stream: async () => await import('./stream.js'),
  append: async () => await import('./append.js'),
  read: async () => await import('./read.js'),
  follow: async () => await import('./follow.js'),
  fetch: async () => await import('./fetch.js'),
  table: async () => await import('../../features/tables/commands/table.js'),
  prove: async () => await import('./prove.js'),
  'verify-proof': async () => await import('./verify-proof.js'),
  publish: async () => await import('../../features/publish/commands/publish.js'),
  group: async () => await import('../../features/groups/commands/group.js'),
  consume: async () => await import('../../features/groups/commands/consume.js'),
  pipe: async () => await import('../../features/pipelines/commands/pipe.js'),
  pipeline: async () => await import('../../features/pipelines/commands/pipeline.js'),
  transaction: async () => await import('../../features/transactions/commands/transaction.js'),
  key: async () => await import('./key.js'),
  context: async () => await import('./context.js'),
  grant: async () => await import('./grant.js'),
  revoke: async () => await import('./revoke.js'),
  credential: async () => await import('./credential.js'),
  access: async () => await import('./access.js'),
  kafka: async () => await import('../../features/kafka/commands/kafka.js')
}

/** Loads only the commands that the arguments name, because some need much else; all of them if none is named. */
export async function commandsNamedIn (args: readonly string[]): Promise<Definition[]> {
  const named = Object.keys(FILES).filter(name => args.includes(name))
  const files = await Promise.all(
    (named.length === 0 ? Object.keys(FILES) : named).map(async name => await FILES[name]!())
  )

  return files.map(({ command }) => command)
}
