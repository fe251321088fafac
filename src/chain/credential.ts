/**
 * Credentials let the holder of a right delegate it for a limited time without writing to the catalog: for many
 * short-lived clients. A credential never allows more than its issuer may do at that moment.
 */
import { InvalidCertificateError } from '../base/errors.js'
import { concat, fromText } from './bytes.js'
import { decoded } from './seals/decoding.js'
import { Credential as PbCredential, SignedCredential as PbSigned } from './pb/catalog.pb.js'
import type { Signer, VerifySignature } from './seals/certificate.js'

/** The rights that can be delegated. Only keys that the catalog knows can create, lock and remove streams. */
export const PASSED_ON = ['append', 'read', 'consume', 'observe'] as const
export type PassedOn = typeof PASSED_ON[number]
/** longest validity of a credential, in ms: beyond it, grant the right instead */
export const CREDENTIAL_MS_MAX = 30 * 24 * 60 * 60 * 1000
const DOMAIN = fromText('catenary/credential/1')

/** Rights that their holder has delegated for a limited time. */
export interface Credential extends PbCredential {
  readonly rights: readonly PassedOn[]
}

export async function signCredential (credential: Omit<Credential, 'issuer'>, signer: Signer): Promise<Uint8Array> {
  const bytes = PbCredential.encode({ ...credential, issuer: signer.peerId })

  return PbSigned.encode({ credential: bytes, signature: await signer.sign(concat([DOMAIN, bytes])) })
}

/**
 * @throws {InvalidCertificateError} if its issuer didn't sign it, or the right can't be delegated; {@link
 *   InvalidDescriptorError} if it can't be decoded
 */
export async function readCredential (bytes: Uint8Array, verify: VerifySignature): Promise<Credential> {
  const { credential, signature } = decoded(() => PbSigned.decode(bytes))
  const { rights, ...rest } = decoded(() => PbCredential.decode(credential))
  const strange = rights.find(right => !(PASSED_ON as readonly string[]).includes(right))
  if (strange != null) {
    throw new InvalidCertificateError(`a credential can not pass on '${strange}'`)
  }
  if (!await verify(rest.issuer, concat([DOMAIN, credential]), signature)) {
    throw new InvalidCertificateError(`a credential is not signed by ${rest.issuer}`)
  }

  return { ...rest, rights: rights as PassedOn[] }
}
