/** Returns the line for a file of a backup that a run has replaced. */
export function describeRepair (path: string): string {
  return `${path} was damaged or unreadable, so its records were copied again`
}
