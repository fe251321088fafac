/** The base class of all errors that Catenary throws. */

/** the type of a condition's field, on the wire and in memory */
export type FieldKind = 'text' | 'text?' | 'number' | 'number?' | 'texts'

/** Declares a condition once: how it is identified, and how it is rebuilt at the other side of a wire. */
export interface Declaration {
  /** also determines the code: `TailMismatchError` is `CATENARY_TAIL_MISMATCH` */
  readonly name: string
  /** identifies the condition on the wire; never reused for another one */
  readonly wireCode: number
  /** the same call may succeed when tried again, perhaps at another node @default false */
  readonly retryable?: boolean
  /** the fields, in the order of the constructor's parameters; without any it takes a message */
  readonly fields?: Readonly<Record<string, FieldKind>>
}

export interface CatenaryErrorOptions extends ErrorOptions {
  /** @default as the class declares */
  readonly retryable?: boolean
}

/**
 * The base of all conditions, each a class that declares itself; `docs/reference/protocol.md` lists them. Identify them
 * by name or code, never by message. An aborted call rejects with the signal's reason instead.
 */
export abstract class CatenaryError extends Error {
  static readonly declares: Declaration

  /** stable code that programs check: `CATENARY_` and the name */
  readonly code: string
  /** the same as a number, as sent over the wire */
  readonly wireCode: number
  /** true if the same call may succeed when tried again, perhaps at another node */
  readonly retryable: boolean

  constructor (message: string, options?: CatenaryErrorOptions) {
    super(message, options)
    const { name, wireCode, retryable = false } = new.target.declares
    this.name = name
    this.code = codeOf(name)
    this.wireCode = wireCode
    this.retryable = options?.retryable ?? retryable
  }
}

/** Returns the code of the condition with this name. */
function codeOf (name: string): string {
  return `CATENARY_${name.replace(/Error$/, '').replaceAll(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase()}`
}
