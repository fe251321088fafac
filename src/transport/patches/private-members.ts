/** Maps the name of each private member that a patch uses to what `typeof` returns for it. */
export type MemberTypes<T> = { readonly [Name in keyof T]-?: 'function' | 'number' | 'object' }

/**
 * Returns another package's object as a type that has its private members.
 *
 * @param what - names the object in the error
 * @throws {TypeError} if a member is missing, so that a patch never silently does nothing
 */
export function withPrivateMembers<T> (what: string, object: unknown, types: MemberTypes<T>): T {
  for (const [name, type] of Object.entries(types)) {
    const member = (object as Record<string, unknown> | undefined)?.[name]
    if (member == null || typeof member !== type) {
      throw new TypeError(
        `Could not patch ${what}: it has no ${type} named ${name}. Install the versions that package.json names`
      )
    }
  }

  return object as T
}
