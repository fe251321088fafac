/** What all writers share for the option `sign`. */
import { InvalidArgumentError, RejectedRecordError } from '../../base/errors.js'
import { BlockCursor, isTimely, signatureOfRecord, stampRecord } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Frame, Height, Settings, Signer, Timestamp } from '../../chain/index.js'

export interface SignOption {
  /**
   * Signs each record with the client's key, for its partition. Readers then get the client's peer id as
   * `block.author`. The signature is the record's last header, `catenary-signature`.
   * @default true if the stream has `requireSignatures`
   */
  readonly sign?: boolean | undefined
}

/** The parts of a client that stamp a record. */
export interface StampContext {
  readonly connector: { readonly peerId: string }
  readonly options: { readonly clock: Clock }
}

/** Returns true if a call has to sign. @throws {InvalidArgumentError} if it asks for that in a stream of bytes */
export function mustSign ({ sign }: SignOption, { name, content, requireSignatures = false }: Settings): boolean {
  if (sign === true && content !== 'records') {
    throw needsRecords('sign', name)
  }

  return sign ?? requireSignatures
}

/** Returns false for a key that only signs asynchronously, as in a browser. */
export function canSign (signer: Signer): boolean {
  return ArrayBuffer.isView(signer.sign(new Uint8Array()))
}

export function needsRecords (option: string, stream: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `${option}: a signature is a header of a record, but ${stream} holds bytes. Create a stream without content: 'bytes'`
  )
}

/** Returns a copy of a record that is ready for the client's signature. */
export function stamped (data: Uint8Array, { connector, options }: StampContext): Uint8Array {
  return stampRecord(data, connector.peerId, options.clock)
}

/**
 * Checks the time with which a master has acknowledged signed records. Otherwise a wrong clock, or a master that
 * backdates blocks, would hide acknowledged records from readers.
 *
 * @throws {RejectedRecordError}
 */
export function checkAckedTime (
  frame: Frame,
  stream: string,
  { height, timestamp, count = frame.count }: { height: Height, timestamp: Timestamp, count?: number | undefined }
): void {
  for (const cursor = new BlockCursor(frame); cursor.next() && cursor.index < count;) {
    if (!isTimely(signatureOfRecord(cursor.data)!, timestamp)) {
      throw new RejectedRecordError(stream, height + cursor.index, 'time')
    }
  }
}
