/** How many copies must have an append before it is acknowledged. */
export type Ack = 'none' | 'master' | 'quorum' | 'all'
