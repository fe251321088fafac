/** The certificate of the gateways, which is read again when its files change. */
import { X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { InvalidArgumentError } from '../../../base/errors.js'
import { readText } from '../../../base/files/read-text.js'
import type { CertificateFiles } from '../../../node/start/options.js'

const PEM_CERTIFICATE = /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]+-----END [A-Z\d ]+-----/g
/**
 * What OpenSSL appends to a "trusted certificate" to trust it for client authentication: the DER of a list of purposes
 * with only the OID 1.3.6.1.5.5.7.3.2.
 */
const TRUSTED_FOR_CLIENTS = Buffer.from('300c300a06082b06010505070302', 'hex')

/** The contents of the files, as TLS takes them. */
export interface GatewayCertificate {
  readonly cert: string
  readonly key: string
  readonly ca: string | undefined
}

/**
 * Reads a certificate, its key, and the CAs that issue client certificates.
 *
 * @throws {InvalidArgumentError} if a file can't be read, or the key doesn't match the certificate
 */
export async function readCertificate (
  { cert, key }: CertificateFiles,
  clientCa?: string
): Promise<GatewayCertificate> {
  const ca = clientCa == null ? undefined : await readClientCa(clientCa)
  try {
    const pair = { cert: await readText(cert), key: await readText(key), ca }
    createSecureContext(pair)

    return pair
  } catch (err) {
    throw new InvalidArgumentError(
      `Could not use the certificate ${cert} with the key ${key}: ${(err as Error).message}`,
      { cause: err }
    )
  }
}

/**
 * Reads the CAs that issue client certificates, and checks that the file has a certificate. If it had none, Node.js
 * would trust the public CAs, whose customers could then log in as any user.
 */
async function readClientCa (file: string): Promise<string> {
  try {
    const authorities = certificatesIn(await readText(file))
    if (authorities.length === 0) {
      throw new Error('it has no certificate in PEM')
    }

    return authorities.map(asTrusted).join('')
  } catch (err) {
    throw new InvalidArgumentError(`Could not use ${file} as the CA of clients: ${(err as Error).message}`, {
      cause: err
    })
  }
}

/**
 * Returns a CA in the form in which OpenSSL ends a chain at it, even if it is an intermediate CA. A TLS server of
 * Node.js 26 ignores `allowPartialTrustChain`, which would have the same effect.
 */
function asTrusted ({ raw }: X509Certificate): string {
  const lines = Buffer.concat([raw, TRUSTED_FOR_CLIENTS]).toString('base64').replaceAll(/.{1,64}/g, '$&\n')

  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`
}

function certificatesIn (pem: string): X509Certificate[] {
  return (pem.match(PEM_CERTIFICATE) ?? []).map(text => new X509Certificate(text))
}

/** Returns when the first of the certificates in a PEM text expires, in ms since 1970. */
export function firstExpiryMs (pem: string): number {
  return Math.min(...certificatesIn(pem).map(({ validTo }) => Date.parse(validTo)))
}

/** Returns the subject of a CA that has issued another CA of the same PEM text; undefined if there is none. */
export function issuerOfAnother (pem: string): string | undefined {
  const all = certificatesIn(pem)
  const issuer = all.find(one => all.some(other => other.subject !== one.subject && other.checkIssued(one)))

  return issuer?.subject.replaceAll('\n', ', ')
}
