/** How the data of blocks is shown: as JSON, text or hexadecimal digits. The page only inserts the result as text. */
import { isJson } from './json-lines.js'

export type Format = 'json' | 'text' | 'hex'

/** maximum number of bytes of a value in a row */
const PREVIEW_BYTES = 160
const BYTES_PER_LINE = 8
/** control characters that don't occur in text */
const CONTROLS = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/

/** Returns the format that suits the data. @param isWhole - false if the data may end within a character */
export function formatOf (value: Uint8Array, isWhole = true): Format {
  const text = asText(value, isWhole)
  if (text == null) {
    return 'hex'
  }

  return isWhole && isJson(text) ? 'json' : 'text'
}

/** Returns the data as text, unchanged, or as hexadecimal digits if they are wanted or it isn't text. */
export function formatted (value: Uint8Array, format: Format, isWhole = true): string {
  return (format === 'hex' ? undefined : asText(value, isWhole)) ?? hexLines(value)
}

/** Returns the beginning of the data, with an ellipsis if there is more. */
export function preview (value: Uint8Array, bytesMax = PREVIEW_BYTES): string {
  const text = asText(value.subarray(0, bytesMax), value.length <= bytesMax)
  const shownBytes = text == null ? bytesMax / 4 : bytesMax

  return `${text ?? hexOf(value.subarray(0, shownBytes))}${value.length > shownBytes ? '…' : ''}`
}

function asText (value: Uint8Array, isWhole: boolean): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(value, { stream: !isWhole })

    return CONTROLS.test(text) ? undefined : text
  } catch {
    return undefined // it isn't UTF-8
  }
}

/** Returns lines like `hexdump -C`: offset, digits, and the printable characters. */
function hexLines (value: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < value.length; at += BYTES_PER_LINE) {
    const bytes = value.subarray(at, at + BYTES_PER_LINE)
    const characters = Array.from(bytes, byte => byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.').join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hexOf(bytes).padEnd(3 * BYTES_PER_LINE - 1)}  ${characters}`)
  }

  return lines.join('\n')
}

function hexOf (bytes: Uint8Array): string {
  return Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join(' ')
}
