/** Indents JSON without changing it. Parsed values would round numbers, drop repeated keys and reorder others. */

export interface JsonLine {
  readonly indent: string
  readonly text: string
  /** index of the line that closes the object or array which this line opens */
  end?: number
}

/** a string, an empty object or array, a punctuator, or any other value */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g
/** deeper lines aren't indented further, or a record of brackets would fill the memory */
const DEPTH_MAX = 32

/** Returns true if the text is a JSON object, array or string. */
export function isJson (text: string): boolean {
  try {
    return /^\s*[[{"]/.test(text) && JSON.parse(text) != null
  } catch {
    return false // it only begins like JSON
  }
}

/** Returns the lines of valid JSON. They differ from the text only in the white space between its tokens. */
export function jsonLines (json: string): JsonLine[] {
  const lines: JsonLine[] = []
  /** the lines whose objects and arrays are still open */
  const open: JsonLine[] = []
  let text = ''
  const endLine = (): void => {
    lines.push({ indent: '  '.repeat(Math.min(open.length, DEPTH_MAX)), text })
    text = ''
  }
  for (const [token] of json.matchAll(TOKEN)) {
    if (token === '}' || token === ']') {
      endLine()
      open.pop()!.end = lines.length
    }
    text += spaced(token)
    if (token === ',' || token === '{' || token === '[') {
      endLine()
    }
    if (token === '{' || token === '[') {
      open.push(lines.at(-1)!)
    }
  }
  endLine()

  return lines
}

/** Adds a space after a colon, and removes the spaces within an empty array or object. */
function spaced (token: string): string {
  if (token === ':') {
    return ': '
  }

  return /^[[{]/.test(token) ? token.replaceAll(/\s/g, '') : token
}
