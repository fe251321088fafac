/** What the user may do with each stream. */
import { ALL, covers, INCLUDED_IN } from '../../access/rules.js'
import type { AccessEntry } from '../../protocols/admin/service.js'

/** the rights on a stream that exists, the widest first */
const RIGHTS = ['operate', 'admin', 'append', 'consume', 'read', 'erase', 'observe'] as const

/**
 * Returns the rights on each stream as a text, by name, without those that another one includes.
 *
 * @param entries - those that apply to the user
 */
export function permissionsOf (entries: readonly AccessEntry[], names: readonly string[]): Record<string, string> {
  const byName = new Map<string, string[]>()
  entries.forEach(({ pattern, right }) => byName.set(pattern, [...byName.get(pattern) ?? [], right]))
  const prefixes = [...byName.keys()].filter(pattern => pattern.endsWith(ALL))

  return Object.fromEntries(names.map(name => {
    const granted = [name, ...prefixes.filter(prefix => covers(prefix, name))].flatMap(key => byName.get(key) ?? [])
    const widest = RIGHTS.filter(right =>
      granted.includes(right) && !INCLUDED_IN[right].some(wider => wider !== right && granted.includes(wider))
    )

    return [name, widest.join(', ') || 'none']
  }))
}
