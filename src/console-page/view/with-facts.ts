import type { StreamSize } from '../../client/stream-size.js'
import type { NodeRow, StreamFacts, StreamRow } from '../worker/overview.js'

/**
 * Combines what the nodes report about a stream's open segment with the stream's facts: its size, its settings and
 * whether it is locked, which the page reads separately.
 */
export function withFacts (row: StreamRow, facts: StreamFacts | undefined, nodes: readonly NodeRow[]): StreamRow {
  if (facts == null) {
    return row.open?.number === 0 ? { ...row, size: { entries: row.open.end, bytes: row.open.bytes } } : row
  }
  const { settings, locked } = facts
  const known = { ...row, facts, size: sizeOf(row, facts), wanted: settings.replication }
  if (locked == null) {
    return known
  }
  const holders = nodes.filter(({ peerId, state }) =>
    !locked.isArchived && state !== 'lost' && locked.nodes.includes(peerId)
  )

  return {
    ...known,
    end: locked.end,
    wanted: locked.isArchived ? 0 : known.wanted,
    copies: {
      ...Object.fromEntries(holders.map(({ peerId, error }) => [peerId, error == null ? 'copy' : 'unreachable'])),
      ...row.copies
    }
  }
}

/**
 * Returns a stream's size: its size when the facts were read, plus what was appended to the open segment since then.
 */
function sizeOf ({ open: now }: StreamRow, { entries: blocks, bytes, open: then }: StreamFacts): StreamSize {
  return now == null || now.number !== then?.number || now.end < then.end
    ? { entries: blocks, bytes }
    : { entries: blocks + now.end - then.end, bytes: bytes + now.bytes - then.bytes }
}
