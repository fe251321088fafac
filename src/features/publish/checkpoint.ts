/**
 * Checkpoints: a log's name, size and root, as a text that the log and witnesses sign (c2sp.org/tlog-checkpoint,
 * signed-note and tlog-cosignature).
 */
import {
  bytesEqual,
  concat,
  fromBase64,
  fromHex,
  fromText,
  HASH_BYTES,
  peerIdOfKey,
  sha256,
  toBase64,
  toHex,
  toText
} from '../../chain/index.js'
import { InvalidArgumentError, InvalidLogError } from '../../base/errors.js'
import { verifySignature } from '../../transport/signatures.js'

/**
 * The types of Ed25519 keys. A log signs the text of a checkpoint, and a witness signs the text together with a time.
 */
export const LOG_KEY = 1
export const WITNESS_KEY = 4

const KEY_ID_BYTES = 4
const KEY_BYTES = 32
const TIME_BYTES = 8

/** A public key with the name of its owner. */
export interface NoteKey {
  readonly name: string
  readonly type: typeof LOG_KEY | typeof WITNESS_KEY
  /** the Ed25519 key, 32 bytes */
  readonly publicKey: Uint8Array
}

export interface Checkpoint {
  readonly origin: string
  /** number of entries */
  readonly size: number
  readonly root: Uint8Array
  /** the signed text */
  readonly body: string
  /** one line for each signature */
  readonly signatures: readonly string[]
}

/** Returns the text that a log signs. */
export function checkpointBody (origin: string, size: number, root: Uint8Array): string {
  return `${origin}\n${size}\n${toBase64(root)}\n`
}

/** @throws {InvalidLogError} if the text isn't a checkpoint. Its signatures aren't verified */
export function parseCheckpoint (bytes: Uint8Array): Checkpoint {
  const text = toText(bytes)
  const end = text.lastIndexOf('\n\n') + 1
  const body = text.slice(0, end)
  const [origin = '', size = '', root = ''] = body.split('\n')
  const hash = fromBase64(root)
  const signatures = text.slice(end + 1).split(/(?<=\n)/)
  if (
    origin === '' || !/^(0|[1-9]\d{0,15})$/.test(size) || hash.length !== HASH_BYTES ||
    !signatures.every(line => /^— \S+ \S+\n$/.test(line))
  ) {
    throw new InvalidLogError('its checkpoint has another format')
  }

  return { origin, size: Number(size), root: hash, body, signatures }
}

/** Returns the text of a checkpoint with its signatures. */
export function formatCheckpoint ({ body, signatures }: Pick<Checkpoint, 'body' | 'signatures'>): string {
  return `${body}\n${signatures.join('')}`
}

/** Returns a key as text: its name, its id, and the base64 of its type and its public key, joined by `+`. */
export function formatNoteKey (key: NoteKey): string {
  return `${key.name}+${toHex(idOf(key))}+${toBase64(typedKey(key))}`
}

/** @throws {InvalidArgumentError} if the text isn't a key of this type */
export function parseNoteKey (text: string, type: NoteKey['type']): NoteKey {
  const [, name = '', id = '', encoded = ''] = /^([^\s+]+)\+([0-9a-f]{8})\+(\S+)$/.exec(text) ?? []
  const bytes = fromBase64(encoded)
  const key: NoteKey = { name, type, publicKey: bytes.subarray(1) }
  if (bytes.length !== 1 + KEY_BYTES || bytes[0] !== type || !bytesEqual(fromHex(id), idOf(key))) {
    throw new InvalidArgumentError(
      `${text} is not a ${
        type === LOG_KEY ? "log's" : "witness's"
      } key: expected NAME+ID+KEY, where KEY is an Ed25519 key of type ${type} in base64`
    )
  }

  return key
}

/** Formats a signature as a line of a checkpoint. */
export function signatureLine (key: NoteKey, signature: Uint8Array): string {
  return `— ${key.name} ${toBase64(concat([idOf(key), signature]))}\n`
}

/** Returns the checkpoint's line that has a valid signature by this key; undefined if there is none. */
export function findSignature (body: string, signatures: readonly string[], key: NoteKey): string | undefined {
  return signatures.find(line => {
    const [, name, encoded = ''] = line.trimEnd().split(' ')
    const bytes = fromBase64(encoded)

    return name === key.name && bytesEqual(bytes.subarray(0, KEY_ID_BYTES), idOf(key)) &&
      isValid(body, bytes.subarray(KEY_ID_BYTES), key)
  })
}

function isValid (body: string, signature: Uint8Array, { type, publicKey }: NoteKey): boolean {
  const peerId = peerIdOfKey(publicKey)
  if (type === LOG_KEY) {
    return verifySignature(peerId, fromText(body), signature) === true
  }
  if (signature.length <= TIME_BYTES) {
    return false
  }
  const seconds = new DataView(signature.buffer, signature.byteOffset).getBigUint64(0)

  return verifySignature(
    peerId,
    fromText(`cosignature/v1\ntime ${seconds}\n${body}`),
    signature.subarray(TIME_BYTES)
  ) === true
}

function idOf (key: NoteKey): Uint8Array {
  return sha256(concat([fromText(`${key.name}\n`), typedKey(key)])).subarray(0, KEY_ID_BYTES)
}

function typedKey ({ type, publicKey }: NoteKey): Uint8Array {
  return concat([Uint8Array.of(type), publicKey])
}
