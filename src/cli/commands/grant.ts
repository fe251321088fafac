import { GRANTED_RIGHTS } from '../../access/rules.js'
import { describeTime } from '../../base/times.js'
import { named, numberOption, sizeOption, untilOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { parseRights, streams, subject } from '../options/permission-arguments.js'
import { resolveKey } from '../options/key-arguments.js'
import { onlyGiven } from '../../base/undefined-options.js'

export const command = defineCommand('grant <subject> <rights> <streams>', 'grant permissions', {
  options: cli =>
    cli
      .positional('subject', subject)
      .positional('rights', {
        type: 'string',
        demandOption: true,
        describe: `separated by commas: ${GRANTED_RIGHTS.join(', ')}`
      })
      .positional('streams', streams)
      .option('until', untilOption('when the grant expires'))
      .option(
        'disk-space',
        sizeOption(
          0,
          Number.MAX_SAFE_INTEGER,
          'with create: maximum storage of the streams that it creates, over all nodes'
        )
      )
      .option(
        'streams-max',
        numberOption(
          { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
          'with create: maximum number of streams that it creates'
        )
      )
      .option(
        'bytes-per-second',
        sizeOption(
          1,
          Number.MAX_SAFE_INTEGER,
          'with append or read: maximum bytes per second, at each node'
        )
      )
      .option(
        'records-per-second',
        numberOption(
          { min: 1, max: Number.MAX_SAFE_INTEGER, whole: true },
          'with append: maximum records per second, at each node'
        )
      )
      .example(
        "$0 grant 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN create 'team.*' --disk-space 50GiB --streams-max 100",
        'up to 100 streams, with 50 GiB in total'
      )
      .example(
        "$0 grant 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN append,read 'orders.*' --until 90d",
        'for 90 days'
      ),
  run: ({ subject: whom, rights: text, streams, until, diskSpace, streamsMax, bytesPerSecond, recordsPerSecond }) => {
    const rights = named('<rights>', () => parseRights(text, GRANTED_RIGHTS))
    const options = {
      rights,
      streams,
      until,
      quota: onlyGiven({ diskSpaceBytes: diskSpace, streams: streamsMax, bytesPerSecond, recordsPerSecond })
    }
    return async ({ client, terminal, output }) => {
      const subject = await resolveKey(whom, { client, terminal, output })
      const height = await client.access.grant(onlyGiven({ subject, ...options, signal: terminal.interrupt }))
      await output.summary({ subject, ...options, height }, [
        `granted ${rights.join(', ')} on ${streams} to ${subject}${
          until == null ? '' : ` until ${describeTime(until)}`
        }`
      ])
    }
  }
})
