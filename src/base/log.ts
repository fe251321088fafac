/** A log in libp2p's style: `%e` formats an error. */
export interface Logger {
  (format: string, ...args: unknown[]): void
  /** a problem that needs a person, unless one of `args` is an error that `isTemporary` */
  error(format: string, ...args: unknown[]): void
  /** a problem that usually passes, or the end of one */
  warn(format: string, ...args: unknown[]): void
  trace(format: string, ...args: unknown[]): void
}
