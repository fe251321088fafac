import { nodeInTable } from '../output/addresses.js'
import { defineCommand } from '../command.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { ScrubReport } from '../../api/surface.js'

export const command = defineCommand(
  'scrub',
  'verify all sealed segments on disk now; exits with 1 if one is damaged',
  {
    example: '--node node-2',
    options: cli =>
      cli
        .option('node', {
          type: 'string',
          array: true,
          describe: 'name or peer id of a node; can be repeated [default: all nodes]'
        }),
    run: ({ node: nodes }) => async ({ client, terminal, output }) => {
      const reports = await client.scrub(onlyGiven({ nodes, signal: terminal.interrupt }))
      const failed = reports.find(({ error }) => error != null)?.error
      if (failed != null && reports.every(({ error }) => error != null)) {
        throw failed
      }

      const table = makeTable(['node', 'segments', 'read', 'damaged', 'indexes rebuilt'])
      for (const { peerId, progress, error } of reports) {
        table.push(
          progress == null
            ? [nodeInTable(peerId, output), { content: error.message, colSpan: 4 }]
            : [
              nodeInTable(peerId, output),
              progress.segments < progress.of ? `${progress.segments} of ${progress.of}` : progress.segments,
              formatSize(progress.bytes),
              progress.damaged,
              progress.indexesMade
            ]
        )
      }
      await output.result({ nodes: reports.map(asObject) }, table.toString())
      if (failed != null) {
        throw failed
      }
      const damaged = reports.reduce((sum, { progress }) => sum + (progress?.damaged ?? 0), 0)
      if (damaged > 0) {
        throw new Error(
          `${
            formatCount(damaged, 'copy is', 'copies are')
          } damaged. The nodes repair that from other copies, which catenary status shows. Check the disks`
        )
      }
    }
  }
)

function asObject ({ peerId, progress, error }: ScrubReport): object {
  return progress == null ? { peerId, error: error.message } : { peerId, ...progress }
}
