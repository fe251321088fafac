/** Replaces a method until the returned function is called. */
export function patch<T extends object, K extends keyof T> (
  prototype: T,
  name: K,
  wrong: (right: T[K]) => T[K]
): () => void {
  const right = prototype[name]
  prototype[name] = wrong(right)

  return () => {
    prototype[name] = right
  }
}
