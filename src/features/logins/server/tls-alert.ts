/**
 * Refuses a client's certificate with a TLS alert, from which the client can tell its user what is wrong.
 *
 * Node.js completes the handshake whatever the certificate is, and has no call that sends an alert. So this file builds
 * the alert's record, which is written directly to the TCP socket. That must happen as soon as Node.js reports the
 * connection, because Node.js hasn't sent its last records of the handshake by then. In TLS 1.2, the alert therefore
 * needs no encryption yet. In TLS 1.3, it is the first record under the server's key for application data.
 */
import { createCipheriv, createHmac } from 'node:crypto'
import { writeSync } from 'node:fs'
import type { CipherGCMTypes } from 'node:crypto'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'

/** the descriptions of alerts, by their numbers in RFC 8446 */
export const TLS_ALERT = { badCertificate: 42, certificateExpired: 45, unknownCa: 48 } as const

const FATAL = 2
const RECORD = { alert: 21, encrypted: 23 } as const
const TAG_BYTES = 16
const NONCE_BYTES = 12
/** the cipher suites of TLS 1.3 that Node.js enables */
const SUITES: Readonly<Record<string, { readonly cipher: string, readonly keyBytes: number, readonly hash: string }>> =
  {
    TLS_AES_128_GCM_SHA256: { cipher: 'aes-128-gcm', keyBytes: 16, hash: 'sha256' },
    TLS_AES_256_GCM_SHA384: { cipher: 'aes-256-gcm', keyBytes: 32, hash: 'sha384' },
    TLS_CHACHA20_POLY1305_SHA256: { cipher: 'chacha20-poly1305', keyBytes: 32, hash: 'sha256' }
  }

/** Returns the server's secret for application data, if a line of the event `keylog` has it. */
export function serverSecretIn (line: Buffer): Buffer | undefined {
  const [label, , secret = ''] = line.toString('latin1').trim().split(' ')

  return label === 'SERVER_TRAFFIC_SECRET_0' ? Buffer.from(secret, 'hex') : undefined
}

/**
 * Returns the record of a fatal alert. Close the TLS socket immediately after writing it, so that Node.js sends nothing
 * else under the same key and nonce.
 *
 * @param secret - the result of `serverSecretIn`, which only TLS 1.3 has
 */
export function alertRecord (socket: TLSSocket, secret: Buffer | undefined, description: number): Buffer {
  const suite = SUITES[socket.getCipher().standardName]
  if (secret == null || suite == null) {
    return Buffer.concat([headerOf(RECORD.alert, 2), Buffer.of(FATAL, description)])
  }
  const content = Buffer.of(FATAL, description, RECORD.alert)
  const header = headerOf(RECORD.encrypted, content.length + TAG_BYTES)
  const key = expanded(suite.hash, secret, 'key', suite.keyBytes)
  const nonce = expanded(suite.hash, secret, 'iv', NONCE_BYTES)
  const cipher = createCipheriv(suite.cipher as CipherGCMTypes, key, nonce, { authTagLength: TAG_BYTES })
  cipher.setAAD(header)

  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()])
}

/**
 * Writes a record to the TCP socket below a TLS socket, if that is possible immediately. The socket's own `write` isn't
 * used, because TLS has taken the socket over, and would receive the completion of that write.
 */
export function writeBelowTls (tcp: Socket, record: Buffer): void {
  const { _handle: handle } = tcp as { readonly _handle?: { readonly fd?: number } | null }
  try {
    writeSync(handle?.fd ?? -1, record)
  } catch {
    // The client has left, or sockets have no descriptor, as on Windows. The connection then closes without an alert.
  }
}

function headerOf (type: number, length: number): Buffer {
  return Buffer.of(type, 3, 3, 0, length)
}

/** Computes HKDF-Expand-Label of RFC 8446, without a context, for at most one hash of output. */
function expanded (hash: string, secret: Buffer, label: string, bytes: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`)
  const info = Buffer.concat([Buffer.of(0, bytes, name.length), name, Buffer.of(0)])

  return createHmac(hash, secret).update(info).update(Buffer.of(1)).digest().subarray(0, bytes)
}
