/** A message names at most this many things. */
const LISTED_MAX = 20

/** Joins the first items of a list for a message, and counts the others. */
export function listFew (items: readonly string[]): string {
  const listed = items.slice(0, LISTED_MAX).join(', ')

  return items.length <= LISTED_MAX ? listed : `${listed} and ${items.length - LISTED_MAX} more`
}
