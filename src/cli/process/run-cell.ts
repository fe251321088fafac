/** The process of a node's further cell. It gets its options from the node's first cell, which is its parent. */
import { createCell } from '../../api/node/create-node.js'
import { onAbort } from '../../base/abort.js'
import { addon } from '../../base/addon.js'
import { logLines } from '../../observe/log-lines.js'
import { encodeError } from '../../protocols/wire/errors.js'
import { logProcessEvents } from '../output/json-log.js'
import type { Node } from '../../api/node/create-node.js'
import type { CellCalls, CellRequest, CellResponse } from '../../node/cells/cell-process.js'
import type { CellParts } from '../../node/cells/cell-role.js'
import type { LogLevel } from '../../observe/levels.js'
import type { Terminal } from '../output/terminal.js'

const nativeProcess = addon.process as { endWithParent(): void } | undefined

/** Runs a cell until its parent or a signal stops it. */
export async function runCell (
  [number, logFormat, logLevel]: readonly string[],
  { stderr, interrupt }: Terminal
): Promise<void> {
  endWithParent()
  const cell = Number(number)
  const json = logFormat === 'json'
  if (json) {
    logProcessEvents(stderr, cell)
  }
  const write = logLines(line => stderr.write(line), { level: logLevel as LogLevel, json })
  const stopped = Promise.withResolvers<void>()
  let starting: Promise<Node> | undefined
  let parts: CellParts | undefined

  answerParent({
    async start ({ options, cells, room }) {
      starting = createCell(
        { ...options, onLog: line => write({ ...line, cell }) },
        {
          cells,
          attach (attached) {
            parts = attached
            parts.room.shared = room
          }
        }
      )
      await starting
    },
    stop: () => stopped.resolve(),
    unready: async () => await parts!.health.unready(),
    metrics: async accept => (await parts!.health.metrics!.read(accept)).text,
    usage: () => parts?.room.usage(),
    share (room) {
      if (parts != null) {
        parts.room.shared = room
      }
    }
  })
  onAbort(interrupt, () => stopped.resolve())

  process.channel?.ref()
  await stopped.promise
  const node = await starting?.catch(() => {/* the parent reports this failure */})
  await node?.stop()
}

/** Kills this process when its parent is gone. A clean stop would keep the directory locked while the node restarts. */
function endWithParent (): void {
  const end = (): void => {
    process.kill(process.pid, 'SIGKILL')
  }
  nativeProcess?.endWithParent()
  process.once('disconnect', end)
  if (!process.connected) {
    end()
  }
}

function answerParent (calls: CellCalls): void {
  const respond = async ({ id, name, argument }: CellRequest): Promise<void> => {
    let response: CellResponse
    try {
      response = { id, result: await calls[name](argument as never) }
    } catch (err) {
      response = { id, failure: encodeError(err) }
    }
    process.send!(response, () => {/* without its parent, this process ends */})
  }
  process.on('message', (request: CellRequest) => {
    void respond(request)
  })
}
