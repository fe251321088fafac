/** Builds the commands that messages and the console suggest, which people paste into a shell. */

/** A list stands for several words. */
type Words = string | number | readonly string[]

const PLAIN = /^[\w@%+=:,./-]+$/

/** Quotes each value of a template for a POSIX shell if it needs that, as in shell`catenary read ${name}`. */
export function shell (texts: TemplateStringsArray, ...values: readonly Words[]): string {
  return values.reduce<string>((line, value, index) => {
    const words = [value].flat().map(word => quoted(String(word)))
    return (words.length === 0 ? line.trimEnd() : line + words.join(' ')) + texts[index + 1]!
  }, texts[0]!)
}

function quoted (word: string): string {
  return PLAIN.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}

/** Returns why no quoting makes a new name safe in a command; undefined if it can be used. */
export function whyUnsafeName (name: string): string | undefined {
  if (name.startsWith('-')) {
    return 'a command would take a name that begins with - for an option. Choose another name'
  }
  const [found] = /[*'\\`]|\$[({]/.exec(name) ?? []

  return found && `${found} has a meaning of its own in grants or in shells. Choose a name without it`
}
