import type { FromWorker, StreamView } from '../messages.js'

export type StreamState = 'locked' | 'open' | 'no master' | 'no majority' | 'unknown'

/** Returns whether a stream can be written to, as far as the page can reach its nodes. */
export function streamStateOf (
  { id, locked, master, segments }: Pick<StreamView, 'id' | 'locked' | 'master' | 'segments'>,
  cluster: Pick<Extract<FromWorker, { type: 'cluster' }>, 'nodes' | 'streams'> | undefined
): StreamState {
  const answering = new Set(cluster?.nodes.flatMap(({ peerId, error }) => error == null ? peerId : []))
  if (locked || answering.size === 0) {
    return locked ? 'locked' : 'unknown'
  }
  const shards = segments.at(-1)?.nodes ?? []
  if (2 * shards.filter(peerId => answering.has(peerId)).length <= shards.length) {
    return 'no majority'
  }
  // a node may remember a master that has stepped down, so each node's report about itself comes first
  const copies = cluster?.streams.find(stream => stream.id === id)?.copies ?? {}
  const hasMaster = Object.values(copies).includes('master') ||
    (master != null && answering.has(master) && copies[master] == null)

  return hasMaster ? 'open' : 'no master'
}
