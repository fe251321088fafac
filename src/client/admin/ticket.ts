/**
 * Tickets with which nodes join a cluster. A ticket contains the secret half of a key, and the catalog has the public
 * half. A client uses the key to sign the admission of a node, so the secret itself is never sent.
 */
import { fromBase64Url, fromHex, fromText, isHashId, readCheckpoint, toBase64Url, toText } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { fromArmoredText, toArmoredText } from '../armored-text.js'
import { signerOfSeed } from '../seed-signer.js'
import type { Checkpoint, Signer, StreamId } from '../../chain/index.js'

/** size of a ticket's secret */
export const SEED_BYTES = 32

export interface TicketText {
  readonly cluster: StreamId
  /** addresses of the cluster's nodes: multiaddrs with peer ids */
  readonly addresses: readonly string[]
  /**
   * the catalog's newest segment when the ticket was created. It is undefined if that was the first segment, because
   * the cluster's id already identifies that one
   */
  readonly checkpoint?: Checkpoint
  /** has the ticket's key, with which the admission of a joining node is signed */
  readonly signer: Signer
}

/** Creates a ticket. It is valid once the catalog has its key. @param secret - 64 random hex digits */
export function makeTicket (
  cluster: StreamId,
  addresses: readonly string[],
  secret: string,
  { checkpoint }: Pick<TicketText, 'checkpoint'> = {}
): { readonly text: string, readonly signer: Signer } {
  const seed = fromHex(secret)
  const place = checkpoint == null || checkpoint.number === 0 ? [] : [[checkpoint.number, checkpoint.segment]]
  const body = fromText(JSON.stringify([cluster, toBase64Url(seed), ...place, ...addresses]))

  return { text: toArmoredText('ticket', body), signer: signerOfSeed(seed) }
}

/** Decodes a ticket. @throws {InvalidArgumentError} if the text is not a ticket, or incomplete */
export function readTicket (text: string): TicketText {
  const [cluster, seed, ...rest] = JSON.parse(toText(fromArmoredText('ticket', text))) as [
    string?,
    string?,
    ...unknown[]
  ]
  const [number, segment] = Array.isArray(rest[0]) ? rest.shift() as [number, string] : []
  if (
    cluster == null || !isHashId(cluster) || seed == null || fromBase64Url(seed).length !== SEED_BYTES ||
    rest.some(address => typeof address !== 'string')
  ) {
    throw new InvalidArgumentError('The ticket is invalid: it has no cluster or no secret')
  }
  const checkpoint = number == null
    ? undefined
    : readCheckpoint({ number, segment }, 'Invalid ticket: its checkpoint')

  return {
    cluster,
    addresses: rest as string[],
    signer: signerOfSeed(fromBase64Url(seed)),
    ...(checkpoint == null ? {} : { checkpoint })
  }
}
