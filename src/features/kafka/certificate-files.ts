/** The certificate of the gateway, which is read again when its files change. */
import { readFile } from 'node:fs/promises'
import { createSecureContext } from 'node:tls'
import { InvalidArgumentError } from '../../base/errors.js'
import type { SecureContextOptions } from 'node:tls'
import type { CertificateFiles } from '../../node/options.js'

/** Reads a certificate and its key. @throws {InvalidArgumentError} if they can't be read, or don't match */
export async function readCertificate (
  { cert, key }: CertificateFiles
): Promise<SecureContextOptions & { readonly cert: string, readonly key: string }> {
  try {
    const pair = { cert: await readFile(cert, 'utf8'), key: await readFile(key, 'utf8') }
    createSecureContext(pair)

    return pair
  } catch (err) {
    throw new InvalidArgumentError(
      `Could not use the certificate ${cert} with the key ${key} for Kafka clients: ${(err as Error).message}`,
      { cause: err }
    )
  }
}
