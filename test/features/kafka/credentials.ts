/** Creates what Kafka clients log in with: certificates, tokens, and the messages of SCRAM. */
import { execFile } from 'node:child_process'
import { createHash, createHmac, generateKeyPairSync, pbkdf2Sync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { SignJWT } from 'jose'
import type { KeyObject } from 'node:crypto'
import type { AddressInfo } from 'node:net'
import type { CertificateFiles, NodeOptions, OauthOptions } from '../../../src/node/start/options.js'

export const SALT = Buffer.from('salt')

/** Creates `NAME.pem` and `NAME.key` for 127.0.0.1 with OpenSSL. Without `ca`, the certificate signs itself. */
export async function certify (
  folder: string,
  name: string,
  subject: string,
  ca?: CertificateFiles,
  isCa = ca == null
): Promise<CertificateFiles> {
  const files = { cert: join(folder, `${name}.pem`), key: join(folder, `${name}.key`) }
  await promisify(execFile)('openssl', [
    ...'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -utf8 -multivalue-rdn'.split(' '),
    ...ca == null ? [] : ['-CA', ca.cert, '-CAkey', ca.key, '-addext', 'subjectAltName=IP:127.0.0.1'],
    ...isCa ? [] : ['-addext', 'basicConstraints=CA:FALSE'],
    ...['-subj', subject, '-keyout', files.key, '-out', files.cert]
  ])

  return files
}

/** Creates a CA, the nodes' certificate and their secret, and returns the options for them. */
export async function loginFiles (folder: string): Promise<{
  readonly ca: CertificateFiles,
  readonly options: Pick<NodeOptions, 'tlsCertificate' | 'tlsClientCa' | 'passwordSecret'>
}> {
  const ca = await certify(folder, 'ca', '/CN=Test CA')
  const passwordSecret = join(folder, 'secret')
  await writeFile(passwordSecret, randomBytes(32).toString('hex'))

  return {
    ca,
    options: { tlsCertificate: await certify(folder, 'node', '/CN=node', ca), tlsClientCa: ca.cert, passwordSecret }
  }
}

/** Signs tokens, and serves its key. */
export class Issuer {
  keys = generateKeyPairSync('rsa', { modulusLength: 2048 })
  /** further public keys, which it serves before its own */
  others: KeyObject[] = []
  /** false if its tokens don't name their key */
  hasKeyIds = true
  isDown = false
  requests = 0
  readonly #server = createServer((_, response) => {
    this.requests++
    response.statusCode = this.isDown ? 503 : 200
    const key = { ...this.keys.publicKey.export({ format: 'jwk' }), kid: 'first', alg: 'RS256', use: 'sig' }
    const keys = [...this.others.map(other => other.export({ format: 'jwk' })), key]
    response.setHeader('content-type', 'application/json').end(JSON.stringify({ keys }))
  })

  async start (): Promise<OauthOptions> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    const { port } = this.#server.address() as AddressInfo

    return { issuer: 'https://issuer.example', audience: 'kafka', jwks: `http://127.0.0.1:${port}/keys` }
  }

  stop (): void {
    this.#server.close().closeAllConnections()
  }

  /** Returns a token for `billing` that lasts an hour, unless the claims say otherwise. */
  async token (claims: object = {}, key: Parameters<SignJWT['sign']>[0] = this.keys.privateKey): Promise<string> {
    const now = Math.floor(Date.now() / 1000)
    const usual = { iss: 'https://issuer.example', aud: 'kafka', sub: 'billing', iat: now, exp: now + 3600 }

    return await new SignJWT({ ...usual, ...claims })
      .setProtectedHeader({
        alg: key instanceof Uint8Array ? 'HS256' : 'RS256',
        kid: this.hasKeyIds ? 'first' : undefined
      }).sign(key)
  }
}

/** Returns the fields with which AlterUserScramCredentials sets a password. */
export function salted (name: string, password: string, mechanism = 1, iterations = 4096) {
  const saltedPassword = pbkdf2Sync(password, SALT, iterations, 32 * mechanism, `sha${256 * mechanism}`)

  return { name, mechanism, iterations, salt: SALT, saltedPassword }
}

/**
 * Returns a client's last message of SCRAM, and the answer that proves the server.
 *
 * @param edit - changes that message before its proof is added
 */
export function scramFinal (
  { first, challenge, password, bits = 256 }: { first: string, challenge: string, password: string, bits?: number },
  edit = (text: string) => text
): { readonly message: string, readonly answer: string } {
  const hash = `sha${bits}`
  const hmac = (key: Buffer, text: string): Buffer => createHmac(hash, key).update(text).digest()
  const [, header = '', bare] = /^(\w,[^,]*,)(.*)$/.exec(first)!
  const [, nonce, salt = '', iterations] = /^r=(.*),s=(.*),i=(\d+)$/.exec(challenge)!
  const key = pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(iterations), bits / 8, hash)
  const final = edit(`c=${btoa(header)},r=${nonce}`)
  const [clientKey, signed] = [hmac(key, 'Client Key'), `${bare},${challenge},${final}`]
  const proof = hmac(createHash(hash).update(clientKey).digest(), signed).map((byte, at) => byte ^ clientKey[at]!)

  return {
    message: `${final},p=${Buffer.from(proof).toString('base64')}`,
    answer: `v=${hmac(hmac(key, 'Server Key'), signed).toString('base64')}`
  }
}
