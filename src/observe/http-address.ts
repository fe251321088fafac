import { InvalidArgumentError } from '../base/errors.js'

/** characters of a URL */
export const WEB_ADDRESS_LENGTH_MAX = 2_048
/** characters of a host name and a port */
export const HTTP_ADDRESS_LENGTH_MAX = 260

export interface HttpAddress {
  /** name or address of this machine to listen on; undefined: all its IPv4 and IPv6 addresses */
  readonly host: string | undefined
  /** 0: any free port */
  readonly port: number
}

/**
 * Parses `[host:]port`, the format of `--metrics`; without a host only loopback, with `*` all addresses. @throws
 * {InvalidArgumentError}
 */
export function parseHttpAddress (text: string): HttpAddress {
  const [, host = '127.0.0.1', digits] = /^(?:([^\s/]+):)?(\d{1,5})$/.exec(text) ?? []
  const port = Number(digits)
  if (!(port <= 65_535)) {
    throw new InvalidArgumentError(
      `invalid address ${text}: expected a port, or a host and a port such as 127.0.0.1:9464`
    )
  }

  return { host: host === '*' ? undefined : host.replace(/^\[(.*)\]$/, '$1'), port }
}

/** Returns the address of a web page unchanged. @throws {InvalidArgumentError} if the text is something else */
export function checkWebAddress (text: string): string {
  if (!/^https?:\/\//.test(text) || !URL.canParse(text)) {
    throw new InvalidArgumentError(`invalid address ${text}: expected one that begins with https:// or http://`)
  }

  return text
}
