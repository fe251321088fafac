/** A client process that carries out its parent's orders, one at a time. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import type { ChildProcess } from 'node:child_process'

type Orders = Record<string, (order: never) => Promise<unknown>>

export class OrderedProcess<O extends Orders> {
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>

  private constructor (child: ChildProcess) {
    this.#child = child
    this.#exited = once(child, 'exit')
  }

  /**
   * Resolves when the process is ready.
   *
   * @param module - calls `serveOrders`. Its argument is `target` as JSON
   */
  static async start<O extends Orders> (module: URL, target: object, execArgv: string[]): Promise<OrderedProcess<O>> {
    // docs/reference/performance.md recommends this flag. Unlike `tuneCollector`, it does the same for every build.
    const child = fork(module, [JSON.stringify(target)], { execArgv: ['--heap-growing-percent=200', ...execArgv] })
    const started = new OrderedProcess<O>(child)
    await started.#answer()

    return started
  }

  get pid (): number {
    return this.#child.pid!
  }

  async call<Name extends keyof O> (name: Name, order: Parameters<O[Name]>[0]): Promise<Awaited<ReturnType<O[Name]>>> {
    this.#child.send({ name, order })

    return await this.#answer() as Awaited<ReturnType<O[Name]>>
  }

  async stop (): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#exited
  }

  async #answer (): Promise<unknown> {
    const answer = Promise.withResolvers<unknown>()
    const onExit = (): void => answer.reject(new Error('A client process has ended. Its error is printed above'))
    this.#child.once('exit', onExit)
    this.#child.once('message', ({ result }: { readonly result?: unknown }) => answer.resolve(result))
    try {
      return await answer.promise
    } finally {
      this.#child.off('exit', onExit)
    }
  }
}

/** Serves the parent until it leaves. A failed order ends this process, and with it the case. */
export function serveOrders (orders: Orders): void {
  process.on('disconnect', () => process.exit())
  process.on('message', ({ name, order }: { readonly name: string, readonly order: never }) => {
    void orders[name]!(order).then(result => process.send!({ result }))
  })
  process.send!({})
}
