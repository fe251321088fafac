import type { Definition } from '../command.js'

/** The program's help. It fits on a screen of 24 lines and 80 columns. */
export const OVERVIEW = `Usage: catenary <command> [options]

Start here, with the first command in a terminal of its own:
  catenary testnet                       run a cluster on this machine
  catenary stream create orders          create a stream (Kafka: a topic)
  echo hello | catenary append orders    write a record
  catenary read orders                   print the records
  catenary prove orders 0 > p.json       prove the first record
  catenary verify-proof p.json --any-stream     verify that, without a cluster
  catenary status                        show the nodes

All commands:
  write and read:   stream, append, read, follow, fetch, table, kafka
  process:          consume, group, pipe, pipeline, transaction
  prove:            prove, verify-proof, publish
  protect:          backup, restore, archive, scrub
  run a cluster:    testnet, cluster, node, status, top, console, bench
  permissions:      key, credential, link, user, grant, revoke, access
  set up:           context, completion

catenary <command> --help describes a command, with its options and examples.
Common options: --peer <address>, --key <file>, --json, --version.
Exit codes: 0 success, 1 failure, 2 invalid usage.
`

/** The files of all commands, in the order of the reference. */
const FILES: Readonly<Record<string, () => Promise<{ readonly command: Definition }>>> = {
  testnet: async () => await import('./testnet.js'),
  cluster: async () => await import('./cluster.js'),
  node: async () => await import('./node.js'),
  status: async () => await import('./status.js'),
  top: async () => await import('./top.js'),
  console: async () => await import('./console/console.js'),
  bench: async () => await import('./bench.js'),
  completion: async () => await import('./completion.js'),
  scrub: async () => await import('./scrub.js'),
  archive: async () => await import('./archive/archive.js'),
  backup: async () => await import('./backup/backup.js'),
  restore: async () => await import('./backup/restore.js'),
  stream: async () => await import('./stream.js'),
  append: async () => await import('./append.js'),
  read: async () => await import('./read.js'),
  follow: async () => await import('./follow.js'),
  fetch: async () => await import('./fetch.js'),
  table: async () => await import('./tables/table.js'),
  prove: async () => await import('./prove.js'),
  'verify-proof': async () => await import('./verify-proof.js'),
  publish: async () => await import('./publish/publish.js'),
  group: async () => await import('./groups/group.js'),
  consume: async () => await import('./groups/consume.js'),
  pipe: async () => await import('./pipelines/pipe.js'),
  pipeline: async () => await import('./pipelines/pipeline.js'),
  transaction: async () => await import('./transactions/transaction.js'),
  key: async () => await import('./key.js'),
  context: async () => await import('./context.js'),
  grant: async () => await import('./grant.js'),
  revoke: async () => await import('./revoke.js'),
  credential: async () => await import('./credential.js'),
  link: async () => await import('./link.js'),
  access: async () => await import('./access.js'),
  user: async () => await import('./user.js'),
  kafka: async () => await import('./kafka/kafka.js')
}

/** Loads only the commands that the arguments name, because some need much else; all of them if none is named. */
export async function commandsNamedIn (args: readonly string[]): Promise<Definition[]> {
  const named = Object.keys(FILES).filter(name => args.includes(name))
  const files = await Promise.all(
    (named.length === 0 ? Object.keys(FILES) : named).map(async name => await FILES[name]!())
  )

  return files.map(({ command }) => command)
}
