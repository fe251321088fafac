const withCrlf = (text: string): string => text.replaceAll('\n', '\r\n')

/** The ways in which editors, spreadsheets and shells save a text. */
export const SAVED_FORMS: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': text => Buffer.from(text),
  'UTF-8 with CRLF': text => Buffer.from(withCrlf(text)),
  'UTF-8 with a mark': text => Buffer.from(`\ufeff${withCrlf(text)}`),
  'UTF-16LE': text => Buffer.from(`\ufeff${withCrlf(text)}`, 'utf16le'),
  'UTF-16BE': text => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()
}
