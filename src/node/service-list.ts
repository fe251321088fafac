/** A node's services, started in order and stopped in reverse. */

/** A part of a node with its own lifecycle. All methods are optional. */
export interface Service {
  /** for errors and logs */
  readonly name: string
  /** Starts the service. All earlier ones in the list are running. Its resources are allocated by the constructor. */
  start?(): void | Promise<void>
  /** Finishes the work that the service has accepted. It is called before any service is stopped, and never fails. */
  beforeStop?(): Promise<void>
  /**
   * Stops the service and releases its resources, even if it never started. All earlier ones in the list are still
   * running.
   */
  stop?(): void | Promise<void>
}

export class ServiceList {
  readonly #services: readonly Service[]
  #stopping: Promise<void> | undefined

  constructor (services: readonly Service[]) {
    this.#services = services
  }

  /** Starts the services in order. If one fails, `stop` must still be called to release the resources. */
  async start (): Promise<void> {
    for (const service of this.#services) {
      await service.start?.()
    }
  }

  /**
   * Stops all services in reverse order, even if some fail. Idempotent.
   *
   * @throws the error, or an `AggregateError` of several, once all have been stopped
   */
  async stop (): Promise<void> {
    this.#stopping ??= this.#stop()
    await this.#stopping
  }

  async #stop (): Promise<void> {
    const failures: Array<readonly [name: string, err: unknown]> = []
    const lastFirst = this.#services.toReversed()
    for (const service of lastFirst) {
      if (service.beforeStop != null) {
        await service.beforeStop()
      }
    }
    for (const service of lastFirst) {
      try {
        await service.stop?.()
      } catch (err) {
        failures.push([service.name, err])
      }
    }

    if (failures.length === 1) {
      throw failures[0]![1]
    }
    if (failures.length > 1) {
      throw new AggregateError(
        failures.map(([, err]) => err),
        `could not stop ${failures.map(([name, err]) => `${name} (${(err as Error).message})`).join(', ')}`
      )
    }
  }
}
