/** the header in which the HTTP API keeps the state of a key that it serves as a stream. The state has heights */
export const STATE_HEADER = 'catenary-state'
