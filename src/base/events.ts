/**
 * Typed notifications between components that don't depend on each other. `T` maps the names of events to their data.
 * A component declares only the events that it uses, and any bus that has them satisfies it.
 */
export class Events<T extends object> {
  /** not `#listeners`, which would tie a component to one `T` */
  protected readonly listeners: { [K in keyof T]?: unknown[] } = {}

  /**
   * Adds a listener, which must neither throw nor block. Listeners are called in the order in which they were added.
   */
  on<K extends keyof T> (name: K, listener: (event: T[K]) => void): void {
    const listeners = this.listeners[name] ?? []
    listeners.push(listener)
    this.listeners[name] = listeners
  }

  /** Calls all listeners before it returns. */
  emit<K extends keyof T> (name: K, event: T[K]): void {
    for (const listener of (this.listeners[name] ?? []) as Array<(event: T[K]) => void>) {
      listener(event)
    }
  }
}
