import Table from 'cli-table3'

/** Creates a table without colours, for pipes, and without lines between rows. */
export function makeTable (head?: readonly string[]): Table.Table {
  const lines = {
    top: '',
    'top-mid': '',
    'top-left': '',
    'top-right': '',
    bottom: '',
    'bottom-mid': '',
    'bottom-left': '',
    'bottom-right': '',
    left: '',
    'left-mid': '',
    right: '',
    'right-mid': '',
    mid: '',
    'mid-mid': '',
    middle: '  '
  }

  return new Table({
    head: [...head ?? []],
    chars: lines,
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 }
  })
}

/** minimum width of a terminal that output is formatted for */
export const COLUMNS = 100

/** Shortens text to a number of characters, and marks the omission. */
export function cut (text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`
}

/** Wraps text at the terminal's width, and indents all lines but the first. */
export function wrapped (text: string, indent = 2): string {
  const lines = ['']
  for (const word of text.split(/\s+/)) {
    const line = lines[lines.length - 1]!
    if (line.trim() !== '' && line.length + 1 + word.length > COLUMNS) {
      lines.push(' '.repeat(indent) + word)
    } else {
      lines[lines.length - 1] = line.trim() === '' ? line + word : `${line} ${word}`
    }
  }

  return lines.join('\n')
}
