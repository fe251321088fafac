/** The option `--archive`, with which a command reads an archive or a backup instead of a cluster. */
import { resolve } from 'node:path'
import { numberOption, textOption } from '../../syntax/arguments.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import type { Archive } from '../../../features/backup/offline/index.js'
import type { LocalContext } from '../../command.js'

export const archiveOptions = {
  archive: textOption(
    'read from this archive or backup instead of a cluster: s3://BUCKET/PREFIX, the https:// URL of a public bucket, or a directory'
  ),
  run: numberOption(
    { min: 1, max: Number.MAX_SAFE_INTEGER, whole: true },
    "with --archive: number of the backup's run to read [default: the newest one]"
  ),
  'accept-erased': {
    type: 'boolean',
    describe: 'with --archive: also skip records without data whose erasure the nodes have not signed there'
  }
} as const

export interface ArchiveArguments {
  readonly archive?: string
  readonly run?: number
  readonly history?: string
  readonly acceptErased?: boolean
  readonly acceptUnsigned?: boolean
}

/** Returns what a command runs if it has `--archive`; undefined without it. */
export function withArchive (
  { archive: location, run, history, acceptErased, acceptUnsigned }: ArchiveArguments,
  work: (archive: Archive, context: LocalContext) => Promise<void>
): ((context: LocalContext) => Promise<void>) | undefined {
  return location == null ? undefined : async context => {
    const { options, output, terminal: { cwd, env, interrupt: signal } } = context
    const { openArchive } = await import('../../../features/backup/offline/index.js')
    const archive = await openArchive(location.includes('://') ? location : resolve(cwd, location), {
      ...onlyGiven({ run, history }),
      acceptErased,
      acceptUnsigned,
      onErased: ({ stream, from, to }) => {
        output.say({ event: 'erased', stream, from, to }, [
          to === from + 1
            ? `the record at height ${from} has no data`
            : `the records from height ${from} to ${to - 1} have no data`
        ])
      },
      onFork: ({ stream, number }) => {
        output.say({ event: 'fork', stream, number }, [
          `the archive also has another history from segment ${number} on, which a recovery or a take-over has cut off. This is the later one`
        ])
      },
      trustKeys: options.trustKey,
      env,
      signal
    })
    try {
      await work(archive, context)
    } finally {
      archive.close()
    }
  }
}
