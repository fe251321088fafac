/** Remembers which cluster this address has shown: a different one later is a mistake or an attack. */
const KEY = `cluster at ${new URL('.', location.href).pathname}`

/** Returns the id of the cluster; undefined on the first visit. */
export function pinnedCluster (): string | undefined {
  try {
    return localStorage.getItem(KEY) ?? undefined
  } catch {
    return undefined // the browser stores nothing for this page
  }
}

export function pinCluster (id: string): void {
  try {
    localStorage.setItem(KEY, id)
  } catch {
    // the browser stores nothing for this page
  }
}
