/** Computes the permissions at an earlier time from the catalog's blocks, and verifies their chain and signatures. */
import { entriesOf } from '../../access/entries.js'
import { InvalidDescriptorError, StreamUnavailableError } from '../../base/errors.js'
import { commandOf } from '../../cluster/catalog-store.js'
import { access } from '../../cluster/state/access.js'
import { applyBlock, applySeal, foundCatalog, partOf } from '../../cluster/state/catalog-state.js'
import { verifySignature } from '../../transport/signatures.js'
import type { Entry } from '../../access/entries.js'
import type { Client, From } from '../../api/surface.js'

/**
 * @param at - a time or a position in the catalog; the block there is included
 * @throws {NotAllowedError} unless the client may read the catalog
 */
export async function accessAt (
  client: Client,
  at: From,
  asked: { readonly peer?: string, readonly pattern?: string },
  signal: AbortSignal
): Promise<Entry[]> {
  const cluster = (await client.status({ signal })).find(({ status }) => status != null)?.status?.cluster
  const catalog = await client.openStream(cluster ?? 'catalog', { signal })
  const { genesis } = catalog
  if (genesis == null) {
    throw new StreamUnavailableError(catalog.id, [], ['no node has returned its genesis'])
  }

  const state = foundCatalog(genesis)
  const place = typeof at === 'string' && at !== 'start' && at !== 'end'
    ? (await catalog.fetch(at, { signal })).height
    : at
  const isAfter = (height: number): boolean => place === 'start' || (typeof place === 'number' && height > place)
  // a later block may have an earlier time: the clock of the node that took a command may have been ahead
  const isIncluded = (height: number, time: number): boolean =>
    !isAfter(height) && (!(place instanceof Date) || time <= place.getTime() * 1000)
  for await (const batch of catalog.frames({ from: 'start', fresh: true, signal })) {
    if (isAfter(batch.from)) {
      break
    }
    for (const { height, timestamp, data } of batch.records()) {
      const read = await commandOf(data, state, verifySignature)
      const command = read instanceof InvalidDescriptorError ? undefined : read
      if (isIncluded(height, command?.takenAt ?? timestamp)) {
        applyBlock(state, { height, timestamp, command })
      }
    }
    batch.frames.filter(({ height, timestamp }) => isIncluded(height, timestamp)).forEach(frame => {
      applySeal(state, frame)
    })
  }
  const time = place instanceof Date ? place.getTime() * 1000 : state.timestamp

  return entriesOf(partOf(state, access), asked).filter(({ until }) => until == null || until > time)
}
