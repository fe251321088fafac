/** Nested causes are followed this far, because they may form a cycle. */
const DEPTH_MAX = 3

/** Says in words what a user's code has thrown, which may be any value. It never throws, and never returns ''. */
export function describeThrown (thrown: unknown, depth = 0): string {
  try {
    return (typeof thrown === 'object' && thrown != null ? describeObject(thrown, depth) : String(thrown)) ||
      'an empty text'
  } catch {
    return "a value that can't be shown"
  }
}

function describeObject (thrown: object, depth: number): string | undefined {
  const { message, errors, cause, code, name } = thrown as Readonly<Record<string, unknown>>
  if (typeof message === 'string' && message !== '') {
    return message
  }
  // Node.js reports a refused connection to several addresses as an AggregateError without a message.
  const inner: unknown[] = Array.isArray(errors) ? errors : [cause].filter(one => one != null)
  if (inner.length > 0 && depth < DEPTH_MAX) {
    return inner.slice(0, DEPTH_MAX).map(one => describeThrown(one, depth + 1)).join('; ')
  }

  return thrown instanceof Error
    ? [name, code].filter(word => typeof word === 'string').join(' ') || 'Error'
    : JSON.stringify(thrown, (_, value: unknown) => typeof value === 'bigint' ? String(value) : value)
}
