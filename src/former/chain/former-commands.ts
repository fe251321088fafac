/** Decodes the commands that 0.4.0 wrote in another form than today's. */
import { FormerCommand } from './former.pb.js'
import type { Command } from '../../chain/pb/catalog.pb.js'

export type { FormerCommand }

/** A command of 0.4.0. */
export interface TranslatedCommand {
  /** today's command with the same meaning, as far as there is one. It has no operation if the old one is obsolete */
  readonly command: Command
  readonly former: FormerCommand
}

/**
 * Decodes a signed command of 0.4.0. Returns undefined if its operation still has the same form.
 *
 * @throws {ProtocolError} if the bytes aren't a command
 */
export function translateCommand (bytes: Uint8Array): TranslatedCommand | undefined {
  const former = FormerCommand.decode(bytes)
  const { backupCompleted, streamsRecovered, streamReturned, ...command } = former
  if (streamsRecovered != null) {
    const streams = streamsRecovered.streams.map(({ earlier: _, ...recovered }) => recovered)
    return { command: { ...command, streamsRecovered: { streams } }, former }
  }
  if (streamReturned != null) {
    // 0.4.0 recorded no run. `afterFormerCommand` ends the wait for this one.
    const run = { number: 0, hash: command.cluster, moment: 0 }
    const returned = { genesis: streamReturned.genesis, record: streamReturned.former?.record, run }
    return { command: { ...command, streamReturned: returned }, former }
  }
  const hasChanged = backupCompleted != null || command.nodeRemoved != null || command.ticketIssued != null

  return hasChanged ? { command, former } : undefined
}
