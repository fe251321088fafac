import { resolve } from 'node:path'
import { urlOf } from '../../../features/archive/store/store-url.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { durationOption, textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { formatCount } from '../../syntax/sizes.js'
import { bucket, folder, publish } from '../../../features/publish/index.js'
import { recoveryOption } from '../../options/recoveries.js'
import { onePartition } from '../../options/open-stream.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { readText } from '../../../base/files/read-text.js'

export const command = defineCommand(
  'publish <stream> <directory>',
  'publish a stream as a transparency log, which others can verify with their own tools, until Ctrl-C',
  {
    example: 'orders public --origin example.com/orders',
    required: '--origin <name>',
    options: cli =>
      cli
        .positional('stream', { type: 'string', demandOption: true, describe: 'name or id of the stream' })
        .positional('directory', {
          type: 'string',
          demandOption: true,
          describe: 'directory or s3://BUCKET/PREFIX for the log, which can be public: it contains hashes only'
        })
        .option('origin', {
          ...textOption("the log's permanent, unique name, such as example.com/orders"),
          demandOption: true
        })
        .option(
          'log-key',
          textOption(
            "file of the log's private key, created on the first run [default: <directory>.key; required for a bucket]"
          )
        )
        .option(
          'policy',
          textOption(
            'tlog-policy file with the witnesses that sign each checkpoint, and the quorum that must sign it'
          )
        )
        .option('recovery', recoveryOption)
        .option('every', { ...durationOption({ min: '1s', max: '3w' }, 'time between checkpoints'), default: '10s' })
        .option('once', { type: 'boolean', default: false, describe: "stop at the stream's current end" }),
    run:
      ({ stream: name, directory, origin, logKey, policy, recovery: recoveries, every, once }) =>
      async ({ client, terminal: { cwd, env, interrupt: signal }, output }) => {
        const isBucket = urlOf(directory) != null
        if (isBucket && logKey == null) {
          throw new InvalidArgumentError("A bucket needs --log-key: name a local file for the log's private key")
        }
        const stream = onePartition(await client.openStream(name, { signal }), 'A transparency log')
        const path = resolve(cwd, directory)
        const last = await publish(
          stream,
          onlyGiven({
            to: isBucket ? bucket(directory, env) : folder(path),
            origin,
            keyFile: logKey == null ? `${path}.key` : resolve(cwd, logKey),
            policy: policy == null ? undefined : await readText(resolve(cwd, policy)).catch((err: unknown) => {
              throw new InvalidArgumentError(`--policy: could not read the file: ${(err as Error).message}`, {
                cause: err
              })
            }),
            recoveries,
            everyMs: every,
            once,
            signal,
            onCheckpoint: ({ size }) => {
              output.note(`published ${formatCount(size, 'entry', 'entries')} of ${name}: its records and seals`)
            },
            onFailure: err => {
              output.note(err.message)
            }
          })
        )
        await output.summary({ origin, size: last?.size ?? 0 }, last == null ? [`${name} has no records yet`] : [])
      }
  }
)
