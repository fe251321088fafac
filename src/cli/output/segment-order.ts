interface NamedSegment {
  /** the name of the segment's stream */
  readonly name: string
  readonly number: number
}

/** Orders segments by the names of their streams, and then by their numbers. */
export function compareSegments (a: NamedSegment, b: NamedSegment): number {
  if (a.name === b.name) {
    return a.number - b.number
  }

  return a.name < b.name ? -1 : 1
}
