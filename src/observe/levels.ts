export const LOG_LEVELS = ['error', 'warn', 'info', 'debug'] as const

/** `error`: needs a person; `warn`: a problem that usually passes; `info`: events for operators; `debug`: details */
export type LogLevel = typeof LOG_LEVELS[number]
