import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'

/**
 * Forwards connections to a port of 127.0.0.1, and can flip a bit on the way there. From then on it is silent in both
 * directions, so that only the server can end its connection.
 */
export class DamagingProxy {
  readonly #server = createServer()
  readonly #sockets: Socket[] = []
  #state: 'forwarding' | 'damaging' | 'silent' = 'forwarding'

  private constructor (target: number) {
    this.#server.on('connection', client => {
      const server = connect(target, '127.0.0.1')
      this.#sockets.push(client.on('error', () => {}), server.on('error', () => {}))
      server.on('data', bytes => this.#state === 'silent' || client.write(bytes))
      client.on('data', (bytes: Buffer) => {
        if (this.#state === 'forwarding') {
          server.write(bytes)
        } else if (this.#state === 'damaging') {
          this.#state = 'silent'
          server.write(Buffer.concat([bytes.subarray(0, -1), Buffer.of(bytes.at(-1)! ^ 1)]))
        }
      })
    })
  }

  static async start (target: number): Promise<DamagingProxy> {
    const proxy = new DamagingProxy(target)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')

    return proxy
  }

  get port (): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** Flips the last bit of the next bytes that a client sends. */
  damageNext (): void {
    this.#state = 'damaging'
  }

  async stop (): Promise<void> {
    this.#sockets.forEach(socket => socket.destroy())
    await once(this.#server.close(), 'close')
  }
}
