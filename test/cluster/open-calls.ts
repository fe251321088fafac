/** Knows which calls of a test to its clients haven't returned, so that a hang can name them. */

const CALLS_SHOWN_MAX = 10

interface OpenCall {
  readonly name: string
  readonly stack?: string
}

type Method = (this: unknown, ...args: unknown[]) => unknown

export class OpenCalls {
  readonly #calls = new Set<OpenCall>()
  readonly #watched = new WeakSet<object>()

  /** Watches the methods of an object, and those of the streams, writers and other objects that they return. */
  watch (object: unknown): void {
    if (!isHandle(object) || this.#watched.has(object)) {
      return
    }
    this.#watched.add(object)
    const className = object.constructor.name || 'Iterator'
    for (const [name, descriptor] of membersOf(object)) {
      const { value, get } = descriptor as { value?: unknown, get?: Method }
      if (typeof value === 'function') {
        const watched = this.#watching(`${className}.${name}()`, value as Method)
        Object.defineProperty(object, name, { ...descriptor, value: watched })
      } else if (get != null) {
        Object.defineProperty(object, name, { ...descriptor, get: this.#watching(`${className}.${name}`, get) })
      }
    }
    Object.values(object).forEach(part => {
      this.watch(part)
    })
  }

  /** Returns the newest open calls that tests have made, each with its place. */
  describe (): string[] {
    const described = [...this.#calls].flatMap(({ name, stack = '' }) => {
      const caller = stack.split('\n')[1] ?? ''
      const place = /\btest[\\/][^()]+/.exec(caller)?.[0]
      return place == null ? [] : [`${name} at ${place}`]
    })

    return [...new Set(described)].slice(-CALLS_SHOWN_MAX)
  }

  #watching (name: string, method: Method): Method {
    const track = (promise: Promise<unknown>): Promise<unknown> => {
      const call = { name }
      Error.captureStackTrace(call, watched)
      this.#calls.add(call)

      return promise.then(value => {
        this.watch(value)
        return value
      }).finally(() => this.#calls.delete(call))
    }
    const watch = (value: unknown): void => {
      this.watch(value)
    }
    function watched (this: unknown, ...args: unknown[]): unknown {
      const result = method.apply(this, args)
      if (result instanceof Promise) {
        return track(result)
      }
      watch(result)

      return result
    }

    return watched
  }
}

/** Returns true for an instance of a class with asynchronous methods, and for an asynchronous iterator. */
function isHandle (value: unknown): value is object {
  if (typeof value !== 'object' || value == null || !Object.isExtensible(value)) {
    return false
  }

  return Symbol.asyncIterator in value || hasAsyncMethods(Object.getPrototypeOf(value) as object | null)
}

const asyncPrototypes = new WeakMap<object, boolean>()

function hasAsyncMethods (prototype: object | null): boolean {
  if (prototype == null) {
    return false
  }
  if (!asyncPrototypes.has(prototype)) {
    const members = Object.values(Object.getOwnPropertyDescriptors(prototype))
    const hasOwn = members.some(({ value }) =>
      typeof value === 'function' && value.constructor.name === 'AsyncFunction'
    )
    asyncPrototypes.set(prototype, hasOwn || hasAsyncMethods(Object.getPrototypeOf(prototype) as object | null))
  }

  return asyncPrototypes.get(prototype)!
}

/** Returns the methods and getters that an object inherits. */
function membersOf (object: object): Map<string, PropertyDescriptor> {
  const members = new Map<string, PropertyDescriptor>()
  let prototype = Object.getPrototypeOf(object) as object | null
  while (prototype != null && prototype !== Object.prototype) {
    for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (name !== 'constructor' && !members.has(name) && !Object.hasOwn(object, name)) {
        members.set(name, descriptor)
      }
    }
    prototype = Object.getPrototypeOf(prototype) as object | null
  }

  return members
}
