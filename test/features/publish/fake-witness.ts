import { createHash, generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { KeyObject } from 'node:crypto'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { rootsByConsistency } from './rfc9162.js'

/** A witness as C2SP defines it, for a single log. */
export class FakeWitness {
  readonly name: string
  /** size and root of the last checkpoint that it signed */
  size = 0
  root = ''
  /** answers instead of signing */
  refusal: { readonly status: number, readonly text: string } | undefined
  requests = 0
  readonly #key: KeyObject
  readonly #typedKey: Buffer
  readonly #server: Server

  private constructor (name: string) {
    const { privateKey, publicKey } = generateKeyPairSync('ed25519')
    this.name = name
    this.#key = privateKey
    this.#typedKey = Buffer.concat([Buffer.of(4), publicKey.export({ format: 'der', type: 'spki' }).subarray(-32)])
    this.#server = createServer((request, response) => {
      const parts: Buffer[] = []
      request.on('data', (part: Buffer) => {
        parts.push(part)
      }).on('end', () => {
        const { status, text } = request.url === '/add-checkpoint'
          ? this.refusal ?? this.#answer(Buffer.concat(parts).toString())
          : { status: 404, text: '' }
        response.writeHead(status).end(text)
      })
    })
  }

  static async start (name: string): Promise<FakeWitness> {
    const witness = new FakeWitness(name)
    await once(witness.#server.listen(0, '127.0.0.1'), 'listening')

    return witness
  }

  async stop (): Promise<void> {
    this.#server.closeAllConnections()
    this.#server.close()
    await once(this.#server, 'close')
  }

  /** its line in a policy */
  get line (): string {
    return `witness ${this.name} ${this.name}+${this.#id.toString('hex')}+${
      this.#typedKey.toString('base64')
    } http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`
  }

  get #id (): Buffer {
    return createHash('sha256').update(`${this.name}\n`).update(this.#typedKey).digest().subarray(0, 4)
  }

  #answer (request: string): { readonly status: number, readonly text: string } {
    this.requests++
    const at = request.indexOf('\n\n')
    const [old, ...proof] = request.slice(0, at).split('\n')
    const note = request.slice(at + 2)
    const body = note.slice(0, note.indexOf('\n\n') + 1)
    const [, size, encoded] = body.split('\n')
    const root = Buffer.from(encoded!, 'base64').toString('hex')
    if (old !== `old ${this.size}`) {
      return { status: 409, text: `${this.size}\n` }
    }
    const hashes = proof.map(line => Buffer.from(line, 'base64'))
    const isGrown = this.size === 0 || this.size === Number(size)
      ? hashes.length === 0 && (this.size === 0 || root === this.root)
      : rootsByConsistency(this.size, Number(size), this.root, hashes).join() === [this.root, root].join()
    if (!isGrown) {
      return { status: 422, text: 'the log has not only grown' }
    }
    this.size = Number(size)
    this.root = root
    const time = Buffer.alloc(8)
    time.writeBigUInt64BE(1_700_000_000n)

    return {
      status: 200,
      text: `— ${this.name} ${
        Buffer.concat([this.#id, time, sign(null, Buffer.from(`cosignature/v1\ntime 1700000000\n${body}`), this.#key)])
          .toString('base64')
      }\n`
    }
  }
}
