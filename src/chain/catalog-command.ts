/**
 * The data of the catalog's blocks: one command each. The cluster's nodes name streams; every other command is signed
 * by its author, for this cluster, and counts once.
 */
import { InvalidDescriptorError } from '../base/errors.js'
import { concat, fromText } from './bytes.js'
import { decoded } from './seals/decoding.js'
import { CatalogCommand as PbCatalogCommand, Command as PbCommand } from './pb/catalog.pb.js'
import { withNeed } from '../base/level.js'
import { translateCommand } from '../former/chain/former-commands.js'
import type { FormerCommand, TranslatedCommand } from '../former/chain/former-commands.js'
import type { KafkaConfigs } from './pb/catalog.pb.js'
import type { Signer, VerifySignature } from './seals/certificate.js'
import type { StreamId } from './ids.js'
import type { Timestamp } from './numbers.js'
import type { LevelNeed } from '../base/level.js'

export type { Granted, KeyGroup, Quota, Revoked } from './pb/catalog.pb.js'

/** most bytes of a command: three lists with the most peers, and a name */
export const COMMAND_BYTES_MAX = 128 * 1024
const DOMAIN = fromText('catenary/command/1')

/** What can be requested of a cluster, as fields of `Command` in `pb/catalog.proto`: exactly one of them. */
export type CatalogChange = Omit<PbCommand, 'cluster' | 'nonce' | 'issuedAt'>
/** Everything that a block of the catalog can contain. */
export type AnyCatalogChange = CatalogChange & Pick<PbCatalogCommand, 'streamsNamed'>
export type CatalogChangeName = keyof AnyCatalogChange

/** A command as read from the catalog, with its signature verified. */
export interface CatalogCommand {
  readonly change: AnyCatalogChange
  /** undefined for a command that a node of the cluster wrote in its own right */
  readonly signed?: {
    /** peer id */
    readonly author: string,
    /** hex */
    readonly nonce: string,
    readonly issuedAt: Timestamp
  }
  /** when the node that wrote the block received the command, by its clock; undefined if the block has no time */
  readonly takenAt?: Timestamp
  /** its newest field, if that is above level 1, or unknown */
  readonly need?: LevelNeed
  /** the original, if `change` is translated from a command of 0.4.0 */
  readonly former?: FormerCommand
}

export interface SigningOptions {
  readonly cluster: StreamId
  readonly signer: Signer
  /** 32 hex digits, never used before */
  readonly nonce: string
  readonly issuedAt: Timestamp
}

/** Returns the data of the block that names new streams, given their encoded geneses and a topic's configs. */
export function encodeStreamsNamed (geneses: readonly Uint8Array[], kafkaConfigs?: KafkaConfigs): Uint8Array {
  return PbCatalogCommand.encode({ streamsNamed: { geneses, kafkaConfigs } })
}

/** Returns the data of the block for a command, signed by `signer`. */
export async function signCommand (
  change: CatalogChange,
  { cluster, signer, nonce, issuedAt }: SigningOptions
): Promise<Uint8Array> {
  const command = PbCommand.encode({ ...change, cluster, nonce, issuedAt })

  return PbCatalogCommand.encode({
    signed: { command, author: signer.peerId, signature: await signer.sign(signedBytes(command)) }
  })
}

/**
 * Adds the time at which a node received a command. Unlike a block's own time, which never decreases, it is right again
 * as soon as the clocks are.
 *
 * @param data - from `encodeStreamsNamed` or `signCommand`
 * @throws {InvalidDescriptorError} if that isn't a command, or is too long
 */
export function stampCommand (data: Uint8Array, takenAt: Timestamp): Uint8Array {
  const stamped = PbCatalogCommand.encode({ ...decoded(() => PbCatalogCommand.decode(data)), takenAt })
  checkLength(stamped)

  return stamped
}

/**
 * Decodes and verifies a block of the catalog.
 *
 * @param isFormer - true if 0.4.0 has written the block
 * @throws {InvalidDescriptorError} if it isn't a command, is for another cluster, or isn't signed by its author
 */
export async function readCommand (
  data: Uint8Array,
  cluster: StreamId,
  verify: VerifySignature,
  isFormer = false
): Promise<CatalogCommand> {
  checkLength(data)
  const translated = isFormer ? decoded(() => translatedIn(data)) : undefined
  const [{ streamsNamed, signed, command, ...rest }, need] = withNeed(() => {
    const block = decoded(() => PbCatalogCommand.decode(data))
    return {
      ...block,
      ...translated ?? { command: block.signed && decoded(() => PbCommand.decode(block.signed!.command)) }
    }
  })
  const taken = need == null ? rest : { ...rest, need }
  if (signed == null) {
    return { change: { streamsNamed }, ...taken }
  }

  const { cluster: meant, nonce, issuedAt, ...change } = command!
  if (meant !== cluster) {
    throw new InvalidDescriptorError('the command is for another cluster')
  }
  if (!await verify(signed.author, signedBytes(signed.command), signed.signature)) {
    throw new InvalidDescriptorError(`the command is not signed by ${signed.author}`)
  }
  const cell = change.cellAdmitted
  if (cell != null && !await verify(cell.peerId, cellConsentBytes(cluster, signed.author), cell.consent)) {
    throw new InvalidDescriptorError(`${cell.peerId} has not agreed to be a cell of ${signed.author}`)
  }

  return { change, signed: { author: signed.author, nonce, issuedAt }, ...taken }
}

function translatedIn (data: Uint8Array): TranslatedCommand | undefined {
  const { signed } = PbCatalogCommand.decode(data)

  return signed && translateCommand(signed.command)
}

/** Returns what a cell signs to belong to a node. Without that signature, a node could claim any key as its cell. */
export function cellConsentBytes (cluster: StreamId, node: string): Uint8Array {
  return fromText(`catenary/cell/1 ${cluster} ${node}`)
}

function checkLength ({ length }: Uint8Array): void {
  if (length > COMMAND_BYTES_MAX) {
    throw new InvalidDescriptorError(`a command of ${length} bytes is over the limit of ${COMMAND_BYTES_MAX}`)
  }
}

function signedBytes (command: Uint8Array): Uint8Array {
  return concat([DOMAIN, command])
}
