/**
 * Returns the one copy of a text that all callers share. Use it for texts that several tables keep for a long time,
 * such as the ids of segments. V8 keeps a single, flat copy of each name of a property, and frees it once it is unused.
 */
export function interned<Text extends string> (text: Text): Text {
  // An object without a prototype is a hash table, so V8 creates no hidden class for the name.
  const holder = Object.create(null) as Record<string, true>
  holder[text] = true

  return Object.keys(holder)[0] as Text
}
