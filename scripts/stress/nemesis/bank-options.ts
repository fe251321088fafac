export const TRANSFERS = 'transfers'
export const TELLERS = { name: 'tellers', options: { from: 'start', sessionTimeoutMs: 5_000 } } as const
export const ACCOUNTS = Array.from({ length: 8 }, (_, index) => `account-${index}`)

/** A record of `TRANSFERS`. Accounts are indexes of `ACCOUNTS`. */
export interface Transfer {
  readonly from: number
  readonly to: number
  readonly amount: number
}

/** A record of an account. */
export interface Entry {
  /** the height of its transfer */
  readonly transfer: number
  readonly amount: number
}
