import { everyOption, numberOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { cut, makeTable } from '../output/table.js'
import { formatSize } from '../syntax/sizes.js'
import { nodeInTable } from '../output/addresses.js'
import { eachLook } from '../output/watch.js'
import type { NodeReport } from '../../api/surface.js'

export const command = defineCommand('top', 'show the busiest streams until Ctrl-C', {
  example: '--limit 5',
  options: cli =>
    cli
      .option('every', everyOption)
      .option('limit', {
        ...numberOption({ min: 1, max: 1_000, whole: true }, 'maximum number of streams to show'),
        default: 20
      })
      .option('times', {
        ...numberOption(
          { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
          'number of refreshes; 0: until Ctrl-C'
        ),
        default: 0
      }),
  run: ({ every, limit, times }) => async ({ client, terminal, output }) => {
    let before: { readonly atMs: number, readonly streams: ReadonlyMap<string, Seen> } | undefined

    // the first look has nothing to compare with
    await eachLook({ everyMs: every, looks: times === 0 ? 0 : times + 1 }, terminal, output, async signal => {
      const streams = streamsOf(await client.status({ signal }))
      const atMs = performance.now()
      const busy = before == null
        ? undefined
        : busiest(before.streams, streams, (atMs - before.atMs) / 1000).slice(0, limit)
      before = { atMs, streams }
      if (busy == null) {
        return undefined
      }

      const table = makeTable(['stream', 'records/s', 'bytes/s', 'end', 'master'])
      for (const { name, recordsPerSecond, bytesPerSecond, end, master } of busy) {
        table.push([
          output.isTerminal ? cut(name, NAME_LENGTH) : name,
          Math.round(recordsPerSecond),
          bytesPerSecond == null ? '' : `${formatSize(bytesPerSecond)}/s`,
          end,
          master == null ? '' : nodeInTable(master, output)
        ])
      }

      return { value: { streams: busy }, text: table.toString() }
    })
  }
})

const NAME_LENGTH = 40

/** A stream at one moment, as reported by the node that knows most of it. */
interface Seen {
  readonly name: string
  readonly number: number
  readonly end: number
  readonly bytes: number
  readonly master?: string
}

/** The activity of a stream. */
export interface Busy {
  readonly name: string
  readonly recordsPerSecond: number
  readonly bytesPerSecond?: number
  readonly end: number
  readonly master?: string
}

export function streamsOf (reports: readonly NodeReport[]): Map<string, Seen> {
  const streams = new Map<string, Seen>()
  for (const { peerId, status } of reports) {
    for (const { stream, name, number, commitEnd, bytes, role, state } of status?.shards ?? []) {
      const known = streams.get(stream)
      const master = role === 'master' ? peerId : known?.master
      if (state === 'opened') {
        streams.set(
          stream,
          known == null || commitEnd >= known.end
            ? { name: name === '' ? stream : name, number, end: commitEnd, bytes, master }
            : { ...known, master }
        )
      }
    }
  }

  return streams
}

/** Sorts the busiest streams first. If a segment ended in between, the number of bytes written is unknown. */
export function busiest (before: ReadonlyMap<string, Seen>, now: ReadonlyMap<string, Seen>, seconds: number): Busy[] {
  return [...now].map(([stream, { name, number, end, bytes, master }]): Busy => {
    const last = before.get(stream)
    const isSame = last?.number === number

    return {
      name,
      end,
      master,
      recordsPerSecond: Math.max(0, end - (last?.end ?? 0)) / seconds,
      bytesPerSecond: isSame ? Math.max(0, bytes - last.bytes) / seconds : undefined
    }
  }).sort((a, b) => b.recordsPerSecond - a.recordsPerSecond || (a.name < b.name ? -1 : 1))
}
