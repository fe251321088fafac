/** What differs between operating systems and JavaScript runtimes (docs/reference/platforms.md). */

export const IS_WINDOWS = process.platform === 'win32'
export const IS_MACOS = process.platform === 'darwin'
export const IS_LINUX = process.platform === 'linux'
export const IS_BUN = process.versions.bun != null
export const IS_DENO = process.versions.deno != null

/** How an operating system treats files. */
export interface FileRules {
  /** A write with `O_DSYNC` is durable. Windows has no such flag, and on macOS it doesn't flush the drive's cache. */
  readonly hasDurableWrites: boolean
  /** A rename can replace a file that is open. */
  readonly replacesOpenFiles: boolean
}

/** Returns the rules of an operating system, by default this one. */
export function fileRulesOf (platform: NodeJS.Platform = process.platform): FileRules {
  return { hasDurableWrites: platform === 'linux', replacesOpenFiles: platform !== 'win32' }
}
