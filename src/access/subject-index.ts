/** Finds the grants or ACLs of one subject for one name, in a time that doesn't depend on how many others there are. */

/** everyone, as a subject; all names, as a pattern */
export const ALL = '*'

/** Returns true if `wider` includes everything that `pattern` matches. */
export function covers (wider: string, pattern: string): boolean {
  return wider.endsWith(ALL) ? pattern.startsWith(wider.slice(0, -1)) : wider === pattern
}

interface Indexed {
  readonly subject: string
  /** a name, or a prefix that ends in `*` */
  readonly pattern: string
}

interface OfSubject<Entry> {
  readonly byPattern: Map<string, Entry[]>
  /** the lengths of the subject's prefixes. A length stays when its last prefix is deleted */
  readonly prefixLengths: number[]
}

export class SubjectIndex<Entry extends Indexed> {
  readonly #bySubject = new Map<string, OfSubject<Entry>>()
  #size = 0

  /** the number of entries */
  get size (): number {
    return this.#size
  }

  /** @param subject - the key under which the entry is found */
  add (entry: Entry, subject = entry.subject): void {
    const { pattern } = entry
    const own: OfSubject<Entry> = this.#bySubject.get(subject) ?? { byPattern: new Map(), prefixLengths: [] }
    this.#bySubject.set(subject, own)
    const same = own.byPattern.get(pattern)
    if (same == null) {
      own.byPattern.set(pattern, [entry])
    } else {
      same.push(entry)
    }
    if (pattern.endsWith(ALL) && !own.prefixLengths.includes(pattern.length - 1)) {
      own.prefixLengths.push(pattern.length - 1)
    }
    this.#size++
  }

  /** @param entry - an object that was added before, under the same `subject` */
  delete (entry: Entry, subject = entry.subject): void {
    const { byPattern } = this.#bySubject.get(subject)!
    const same = byPattern.get(entry.pattern)!
    same.splice(same.indexOf(entry), 1)
    if (same.length === 0) {
      byPattern.delete(entry.pattern)
    }
    if (byPattern.size === 0) {
      this.#bySubject.delete(subject)
    }
    this.#size--
  }

  has (subject: string): boolean {
    return this.#bySubject.has(subject)
  }

  subjects (): Iterable<string> {
    return this.#bySubject.keys()
  }

  /** Returns a subject's entries whose patterns cover a name or a pattern. Without a name, returns all its entries. */
  find (subject: string, name?: string): Entry[] {
    const own = this.#bySubject.get(subject)
    if (own == null) {
      return []
    }
    if (name == null) {
      return [...own.byPattern.values()].flat()
    }
    let found = name.endsWith(ALL) ? [] : own.byPattern.get(name)?.slice() ?? []
    for (const length of own.prefixLengths) {
      const more = length > name.length ? undefined : own.byPattern.get(name.slice(0, length) + ALL)
      if (more != null) {
        found = found.concat(more)
      }
    }

    return found
  }
}
