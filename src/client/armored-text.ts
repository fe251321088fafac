/** Text encoding for copy and paste: a type prefix and a checksum that detects incomplete copies. */
import { fromBase64Url, fromText, sha256, toBase64Url } from '../chain/index.js'
import { InvalidArgumentError } from '../base/errors.js'

const CHECK_CHARACTERS = 6

/** @param kind - what the text is, such as `ticket`. A ticket's text begins with `catenary-ticket-1.` */
export function toArmoredText (kind: string, bytes: Uint8Array): string {
  const body = toBase64Url(bytes)

  return `${prefixOf(kind)}${body}.${checkOf(body)}`
}

/** @throws {InvalidArgumentError} if the text isn't of this `kind`, or is incomplete */
export function fromArmoredText (kind: string, text: string): Uint8Array {
  const prefix = prefixOf(kind)
  const [body = '', check] = text.trim().startsWith(prefix) ? text.trim().slice(prefix.length).split('.') : []
  if (body === '' || check !== checkOf(body)) {
    throw new InvalidArgumentError(
      `The ${kind} is ${body === '' ? `invalid: it must start with ${prefix}` : 'incomplete: copy all of it'}`
    )
  }

  return fromBase64Url(body)
}

function prefixOf (kind: string): string {
  return `catenary-${kind}-1.`
}

function checkOf (body: string): string {
  return toBase64Url(sha256(fromText(body))).slice(0, CHECK_CHARACTERS)
}
