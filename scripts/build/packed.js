/**
 * The package that `npm pack --json` made, by what it printed: what scripts print comes first, then a list, or by name
 * from npm 12 on.
 */
export function packedIn (printed) {
  return Object.values(JSON.parse(printed.slice(printed.search(/^[[{]$/m))))[0]
}
