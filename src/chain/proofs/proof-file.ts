/**
 * Proofs as files (`docs/reference/formats.md`): JSON with a single valid encoding, apart from white space, and a
 * checksum at the end. A reader can therefore re-encode the content and compare: every other change is detected, either
 * because the proof no longer holds or, for changes without meaning (the order of fields), because the encoding
 * differs.
 */
import { InvalidProofError } from '../../base/errors.js'
import { bytesEqual, concat, fromBase64, fromText, toBase64, toText } from '../bytes.js'
import { firstSegment } from '../seals/seal-chain.js'
import { hashToId, idToHash } from '../ids.js'
import { verifyProof } from './proof.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import { SHARDS_MAX } from '../seals/settings.js'
import { inUtf8, toUtf8 } from '../../base/saved-text.js'
import { countJsonValues } from './json-values.js'
import type { Certificate, Receipt, VerifySignature } from '../seals/certificate.js'
import type { SegmentId, StreamId } from '../ids.js'
import type { Height } from '../numbers.js'
import type { PartitionLink } from './partition-link.js'
import type { CertifiedSeal } from '../seals/seal-chain.js'
import type { Proof, Proven, VerifyProofOptions } from './proof.js'

/** most bytes of a proof's file: a chain of some forty thousand seals of three shards, or frames of half a segment */
export const PROOF_FILE_BYTES_MAX = 64 * 1024 * 1024
/** most values in the JSON of such a file, because each one takes memory. A seal of three shards has 22 */
export const PROOF_FILE_VALUES_MAX = 2 ** 21
const VERSION = 4
/** the start of the checksum's line; the checksum covers all bytes before it */
const CHECKSUM_LINE = '  "sha256": '
const FILE_END = '\n}\n'
const CLOSING_BRACE = 0x7d
const LINE_FEED = 0x0a
const CARRIAGE_RETURN = 0x0d

export interface VerifyFileOptions extends VerifyProofOptions {
  /** of the stream's first segments, for proofs without seals: see `decodeSeals` */
  readonly seals?: readonly CertifiedSeal[] | undefined
}

/** A receipt in JSON. The stream is stored elsewhere in the file. */
export interface ReceiptJson {
  readonly segment: string
  readonly epoch: number
  readonly end: number
  readonly hash: string
  readonly root: string
  readonly signatures: ReadonlyArray<
    { readonly peerId: string, readonly incarnation: string, readonly signature: string }
  >
  /** present if a recovery key has signed it */
  readonly recovered?: true
}

export function receiptToJson ({ segment, epoch, end, hash, root, signatures, recovered }: Certificate): ReceiptJson {
  return {
    segment,
    epoch,
    end,
    hash: hashToId(hash),
    root: hashToId(root),
    signatures: signaturesToJson(signatures),
    ...recovered === true ? { recovered } : {}
  }
}

function signaturesToJson (signatures: Certificate['signatures']): ReceiptJson['signatures'] {
  return signatures.map(({ peerId, incarnation, signature }) => ({
    peerId,
    incarnation,
    signature: toBase64(signature)
  }))
}

export function linkToJson ({ genesisBytes, seals, signatures }: PartitionLink): object {
  return { genesis: toBase64(genesisBytes), seals: seals.map(sealToJson), signatures: signaturesToJson(signatures) }
}

/** Returns the `link` of a proof, or of another object that may have one. */
export function linkIn (file: Fields): Pick<Proof, 'link'> {
  const fields = file.has('link') ? file.fields('link') : undefined

  return fields == null ? {} : { link: { ...chainIn(fields), signatures: signaturesOf(fields) } }
}

/** Encodes a link as a file of its own. */
export function encodePartitionLink (link: PartitionLink): Uint8Array {
  return encodeFile({ version: VERSION, link: linkToJson(link) })
}

/** Decodes a file of `encodePartitionLink`, without verifying it. @throws {InvalidProofError} */
export function decodePartitionLink (bytes: Uint8Array): PartitionLink | undefined {
  return linkIn(new Fields(jsonOf(bytes), 'the file of a link')).link
}

/** Encodes a proof as a file. */
export function encodeProof (proof: Proof): Uint8Array {
  const { genesisBytes, seals, receipt, recoveryFrame, from, to, prevHash, blocksBytes, path, compacted } = proof
  return encodeFile({
    version: VERSION,
    stream: receipt.stream,
    genesis: toBase64(genesisBytes),
    seals: seals.map(sealToJson),
    receipt: receiptToJson(receipt),
    recoveryFrame: recoveryFrame == null ? undefined : toBase64(recoveryFrame),
    from,
    to,
    prevHash: hashToId(prevHash),
    blocks: toBase64(blocksBytes),
    path: toBase64(concat(path)),
    compacted: compacted && { genesis: toBase64(compacted.genesisBytes), seals: compacted.seals.map(sealToJson) },
    link: proof.link && linkToJson(proof.link)
  })
}

/**
 * Encodes a stream's seals as a file of their own. They serve the proofs of all blocks, which are smaller
 * without seals: `encodeProof({ ...proof, seals: [] })`.
 */
export function encodeSeals (stream: StreamId, seals: readonly CertifiedSeal[]): Uint8Array {
  return encodeFile({ version: VERSION, stream, seals: seals.map(sealToJson) })
}

/** Decodes a file of `encodeSeals`. The seals are verified together with a proof. @throws {InvalidProofError} */
export function decodeSeals (bytes: Uint8Array): CertifiedSeal[] {
  const text = toUtf8(bytes)
  const file = new Fields(jsonOf(text), 'the file of seals')
  const seals = sealsOf(file, file.id('stream'))
  checkWritten(text, encodeSeals(file.id('stream'), seals))

  return seals
}

export function sealToJson ({ frameBytes, certificate }: CertifiedSeal): object {
  return { frame: toBase64(frameBytes), certificate: receiptToJson(certificate) }
}

/** Encodes the object in its only valid form, with a checksum as its last field. */
function encodeFile (object: object): Uint8Array {
  const text = JSON.stringify({ ...object, sha256: '' }, null, 2)
  const content = text.slice(0, text.lastIndexOf(CHECKSUM_LINE))

  return fromText(content + checksum(sha256(fromText(content))))
}

/** Returns the last lines of a file. */
function checksum (hash: Uint8Array): string {
  return `${CHECKSUM_LINE}"${toBase64(hash)}"${FILE_END}`
}

/**
 * Decodes the proof in a file and checks its encoding; `verifyProof` checks the proof itself. @throws
 * {InvalidProofError}
 */
export function decodeProof (bytes: Uint8Array): Proof {
  const text = toUtf8(bytes)
  const proof = parseProof(text)
  checkWritten(text, encodeProof(proof))

  return proof
}

/**
 * Verifies the proof in a file, then that nothing but the white space of the file was changed.
 *
 * @throws {InvalidProofError} and the errors of `verifyProof`
 */
export async function verifyProofFile (
  file: Uint8Array | string,
  verify: VerifySignature,
  options: VerifyFileOptions = {}
): Promise<Proven> {
  const { proven } = await readProof(toUtf8(typeof file === 'string' ? fromText(file) : file), verify, options)

  return proven
}

/** A proof that was verified, and what it establishes. */
export interface VerifiedProof {
  readonly proof: Proof
  readonly proven: Proven
}

async function readProof (
  bytes: Uint8Array,
  verify: VerifySignature,
  options: VerifyFileOptions
): Promise<VerifiedProof> {
  const parsed = parseProof(bytes)
  const seals = parsed.seals.length === 0 ? sealsBefore(options.seals ?? [], parsed.receipt.segment) : parsed.seals
  const proof = { ...parsed, seals }
  const proven = await verifyProof(proof, verify, options)
  checkWritten(bytes, encodeProof(parsed))

  return { proof, proven }
}

/**
 * Verifies a file with one proof, or several side by side if the records are too many for one. Each proof must continue
 * the chain of hashes of the previous proof. Keeps one proof in memory at a time. The file is only valid once the
 * generator has ended.
 *
 * @throws {InvalidProofError} and the errors of `verifyProof`, after yielding the proofs before
 */
export async function* verifyProofFiles (
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  verify: VerifySignature,
  options: VerifyFileOptions = {}
): AsyncGenerator<Proven, void, undefined> {
  for await (const { proven } of readProofs(source, verify, options)) {
    yield proven
  }
}

/** Like `verifyProofFiles`, but also yields the proofs themselves. */
export async function* readProofs (
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  verify: VerifySignature,
  options: VerifyFileOptions
): AsyncGenerator<VerifiedProof, void, undefined> {
  let before: Proven | undefined

  for await (const file of filesIn(inUtf8(source))) {
    const verified = await readProof(file, verify, options)
    if (before != null) {
      checkContinues(before, verified.proven)
    }
    yield verified
    before = verified.proven
  }
}

/** @throws {InvalidProofError} unless the first block of `next` is the block after the last one of `before` */
function checkContinues (before: Proven, next: Proven): void {
  if (next.stream !== before.stream) {
    throw new InvalidProofError(`it is of stream ${before.stream}, and goes on with ${next.stream}`)
  }
  if (before.compactedAt != null || next.compactedAt != null) {
    throw new InvalidProofError('it has several proofs, and one is for a compacted record, which is in no chain')
  }
  // The hashes alone would let the owner of the nodes' keys sign blocks whose heights jump, or repeat earlier ones.
  if (!isNextHeight(before.to, next)) {
    throw new InvalidProofError(`it goes on at height ${next.from}, and what is before ends at ${before.to}`)
  }
  if (!bytesEqual(next.prevHash, before.lastHash)) {
    throw new InvalidProofError(`from height ${next.from} on, it continues another history than the one before`)
  }
}

/** Returns true if a proof begins at a height, or after the gap that one of its recoveries has left there. */
export function isNextHeight (height: Height, { stream, from, recoveries }: Proven): boolean {
  return from === height ||
    recoveries.some(recovery => recovery.stream === stream && recovery.end === height && recovery.resumeAt === from)
}

/**
 * Splits bytes after each proof: a closing brace at the start of a line occurs only there. Other data is passed on
 * unchanged.
 */
async function* filesIn (
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
): AsyncGenerator<Uint8Array, void, undefined> {
  let rest: Uint8Array[] = []
  let restBytes = 0
  let count = 0
  // a proof's end may be split between two chunks
  let tail: Uint8Array = new Uint8Array(0)

  for await (const chunk of source) {
    const bytes = concat([tail, chunk])
    let from = tail.length
    let ended = 0
    for (let to = nextEnd(bytes, 0); to !== -1; to = nextEnd(bytes, to)) {
      yield concat([...rest, bytes.subarray(from, to)])
      count++
      rest = []
      restBytes = 0
      from = to
      ended = to
    }
    rest.push(bytes.subarray(from))
    restBytes += bytes.length - from
    if (restBytes > PROOF_FILE_BYTES_MAX) {
      throw new InvalidProofError(
        `there is no end of a proof in ${restBytes} bytes, and ${PROOF_FILE_BYTES_MAX} are the most`
      )
    }
    tail = bytes.subarray(Math.max(ended, bytes.length - FILE_END.length + 1))
  }

  if (count === 0 || !rest.every(bytes => bytes.every(isWhiteSpace))) {
    yield concat(rest)
  }
}

/** Returns the position after the next end of a proof that begins at `from` or later; -1 if there is none. */
function nextEnd (bytes: Uint8Array, from: number): number {
  for (let at = bytes.indexOf(CLOSING_BRACE, from); at !== -1; at = bytes.indexOf(CLOSING_BRACE, at + 1)) {
    if (bytes[at - 1] === LINE_FEED && (bytes[at + 1] === LINE_FEED || bytes[at + 1] === CARRIAGE_RETURN)) {
      return at + 2
    }
  }

  return -1
}

/** Returns the seals up to the one that names the segment; none if it isn't among them. */
function sealsBefore (seals: readonly CertifiedSeal[], segment: SegmentId): CertifiedSeal[] {
  return seals.slice(0, 1 + seals.findIndex(({ certificate }) => hashToId(certificate.hash) === segment))
}

/** Checks that a file is a new encoding of its contents, apart from white space, which editors and mail change. */
function checkWritten (bytes: Uint8Array, written: Uint8Array): void {
  const checksumAt = written.length - checksum(new Uint8Array(HASH_BYTES)).length
  for (let at = 0, writtenAt = 0; at < bytes.length || writtenAt < written.length;) {
    if (isWhiteSpace(bytes[at])) {
      at++
    } else if (isWhiteSpace(written[writtenAt])) {
      writtenAt++
    } else if (bytes[at++] !== written[writtenAt++]) {
      throw new InvalidProofError(
        writtenAt <= checksumAt
          ? `byte ${at - 1} of the file is not as it would be written`
          : 'the checksum is not that of the file'
      )
    }
  }
}

function isWhiteSpace (byte: number | undefined): boolean {
  return byte === 0x20 || byte === 0x09 || byte === LINE_FEED || byte === CARRIAGE_RETURN
}

function parseProof (bytes: Uint8Array): Proof {
  return proofOf(new Fields(jsonOf(bytes), 'the file'))
}

export function jsonOf (bytes: Uint8Array): unknown {
  if (bytes.length > PROOF_FILE_BYTES_MAX) {
    throw new InvalidProofError(`the file has more than ${PROOF_FILE_BYTES_MAX} bytes. Check that it is the right file`)
  }
  if (countJsonValues(bytes) > PROOF_FILE_VALUES_MAX) {
    throw new InvalidProofError(
      `the file has more than ${PROOF_FILE_VALUES_MAX} values. Check that it is the right file`
    )
  }

  try {
    return JSON.parse(toText(bytes))
  } catch (err) {
    const end = nextEnd(bytes, 0)
    throw new InvalidProofError(
      end !== -1 && end < bytes.length
        ? 'the file has several proofs side by side, or other data after a proof: verifyProofFiles checks those'
        : `the file is not JSON: ${(err as Error).message}`,
      { cause: err }
    )
  }
}

function proofOf (file: Fields): Proof {
  const version = file.integer('version')
  if (version !== VERSION) {
    throw new InvalidProofError(`version ${version} is not ${VERSION}. Verify it with the build that wrote it`)
  }
  const stream = file.id('stream')
  const genesisBytes = file.bytes('genesis')
  const named = firstSegment(genesisBytes).stream
  if (named !== stream) {
    throw new InvalidProofError(`the genesis is that of ${named}, not of ${stream}`)
  }

  return {
    genesisBytes,
    seals: sealsOf(file, stream),
    receipt: receiptOf(file.fields('receipt'), stream),
    ...file.has('recoveryFrame') ? { recoveryFrame: file.bytes('recoveryFrame') } : {},
    from: file.integer('from'),
    to: file.integer('to'),
    prevHash: idToHash(file.id('prevHash')),
    blocksBytes: file.bytes('blocks'),
    path: pathOf(file.bytes('path')),
    ...file.has('compacted') ? { compacted: chainIn(file.fields('compacted')) } : {},
    ...linkIn(file)
  }
}

function chainIn (fields: Fields): Pick<Proof, 'genesisBytes' | 'seals'> {
  const genesisBytes = fields.bytes('genesis')

  return { genesisBytes, seals: sealsOf(fields, firstSegment(genesisBytes).stream) }
}

export function sealsOf (file: Fields, stream: StreamId): CertifiedSeal[] {
  return file.list('seals').map(seal => ({
    frameBytes: seal.bytes('frame'),
    certificate: receiptOf(seal.fields('certificate'), stream)
  }))
}

function pathOf (bytes: Uint8Array): Uint8Array[] {
  if (bytes.length % HASH_BYTES !== 0) {
    throw new InvalidProofError(`the path has ${bytes.length} bytes, which are no whole hashes`)
  }

  return Array.from(
    { length: bytes.length / HASH_BYTES },
    (_, at) => bytes.subarray(at * HASH_BYTES, (at + 1) * HASH_BYTES)
  )
}

function signaturesOf (fields: Fields): Receipt['signatures'] {
  const signatures = fields.list('signatures')
  if (signatures.length > SHARDS_MAX) {
    throw new InvalidProofError(`${signatures.length} signatures are more than there can be copies`)
  }

  return signatures.map(entry => ({
    peerId: entry.text('peerId'),
    incarnation: entry.text('incarnation'),
    signature: entry.bytes('signature')
  }))
}

function receiptOf (fields: Fields, stream: string): Receipt {
  return {
    stream,
    segment: fields.id('segment'),
    epoch: fields.integer('epoch'),
    end: fields.integer('end'),
    hash: idToHash(fields.text('hash')),
    root: idToHash(fields.text('root')),
    signatures: signaturesOf(fields),
    ...fields.has('recovered') ? { recovered: true } : {}
  }
}

/** Reads the fields of a JSON object, and throws an error that names an invalid one. */
export class Fields {
  readonly #object: Readonly<Record<string, unknown>>
  readonly #where: string

  constructor (value: unknown, where: string) {
    if (typeof value !== 'object' || value == null || Array.isArray(value)) {
      throw new InvalidProofError(`${where} is not an object`)
    }
    this.#object = value as Record<string, unknown>
    this.#where = where
  }

  has (name: string): boolean {
    return name in this.#object
  }

  text (name: string): string {
    const value = this.#object[name]
    if (typeof value !== 'string') {
      throw this.#wrong(name, 'text')
    }

    return value
  }

  integer (name: string): number {
    const value = this.#object[name]
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) {
      throw this.#wrong(name, 'a safe integer')
    }

    return value
  }

  id (name: string): string {
    const text = this.text(name)
    idToHash(text)

    return text
  }

  bytes (name: string): Uint8Array {
    const text = this.text(name)
    const bytes = fromBase64(text)
    if (toBase64(bytes) !== text) {
      throw this.#wrong(name, 'base64')
    }

    return bytes
  }

  fields (name: string): Fields {
    return new Fields(this.#object[name], `${name} of ${this.#where}`)
  }

  list (name: string): Fields[] {
    const value = this.#object[name]
    if (!Array.isArray(value)) {
      throw this.#wrong(name, 'a list')
    }

    return value.map((entry: unknown, index) => new Fields(entry, `${name} ${index} of ${this.#where}`))
  }

  #wrong (name: string, what: string): InvalidProofError {
    return new InvalidProofError(`${name} of ${this.#where} is not ${what}`)
  }
}
