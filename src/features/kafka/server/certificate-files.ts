/** The certificate of the gateway, which is read again when its files change. */
import { X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createSecureContext } from 'node:tls'
import { InvalidArgumentError } from '../../../base/errors.js'
import type { SecureContextOptions } from 'node:tls'
import type { CertificateFiles } from '../../../node/start/options.js'

/**
 * Reads a certificate, its key, and the CAs that issue client certificates.
 *
 * @throws {InvalidArgumentError} if a file can't be read, or the key doesn't match the certificate
 */
export async function readCertificate (
  { cert, key }: CertificateFiles,
  clientCa?: string
): Promise<SecureContextOptions & { readonly cert: string, readonly key: string }> {
  const ca = clientCa == null ? undefined : await readClientCa(clientCa)
  try {
    const pair = { cert: await readFile(cert, 'utf8'), key: await readFile(key, 'utf8'), ca }
    createSecureContext(pair)

    return pair
  } catch (err) {
    throw new InvalidArgumentError(
      `Could not use the certificate ${cert} with the key ${key} for Kafka clients: ${(err as Error).message}`,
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
    const text = await readFile(file, 'utf8')
    void new X509Certificate(text)

    return text
  } catch (err) {
    throw new InvalidArgumentError(`Could not use ${file} as the CA of Kafka clients: ${(err as Error).message}`, {
      cause: err
    })
  }
}
