/** time limit for a count, in ms. It allows for two rounds of questions, each of which may take two seconds */
export const COUNT_TIMEOUT_MS = 6_000
