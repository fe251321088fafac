/** Files with records are only accessible to their owner, like those of nodes and backups. */
export const PRIVATE_FILE = { mode: 0o600 } as const
export const PRIVATE_DIRECTORY = { mode: 0o700, recursive: true } as const
