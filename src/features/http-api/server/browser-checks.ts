/** Keeps foreign web pages from using the permissions that a node gives to the machine on which their browser runs. */
import { isIP } from 'node:net'
import { shown } from '../../../base/options.js'
import { HttpError } from '../problem.js'
import type { IncomingHttpHeaders } from 'node:http'
import type { ResponseHeaders } from '../problem.js'

/** the values of `Sec-Fetch-Site` for a request by the user, and for one by a page of the same origin */
const OWN_SITES = ['none', 'same-origin']
const HOST = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/i

/**
 * Returns the headers that let a page of an allowed origin read the response. They never allow cookies.
 *
 * @throws {HttpError} if any other foreign page has caused the request
 */
export function checkOrigin (headers: IncomingHttpHeaders, allowed: readonly string[]): ResponseHeaders | undefined {
  const { origin, host, 'sec-fetch-site': site = 'none' } = headers
  if (origin != null && allowed.includes(origin)) {
    return { 'access-control-allow-origin': origin, 'access-control-expose-headers': '*' }
  }
  const isOwnOrigin = origin == null || origin === `http://${host}` || origin === `https://${host}`
  if (!isOwnOrigin || !OWN_SITES.includes(site)) {
    const page = origin == null ? 'A page of another site' : `The origin ${shown(origin)}`
    throw new HttpError(403, `${page} may not use this API. An operator allows an origin with --http-api-origin`)
  }

  return undefined
}

/**
 * Returns true if a request's host name can't be that of a foreign page. A page can make its own name resolve to a
 * node's address, and its requests then have their own origin.
 *
 * @param allowed - in lower case
 */
export function isKnownHost ({ host = 'localhost' }: IncomingHttpHeaders, allowed: readonly string[]): boolean {
  const [, bracketed, name = bracketed ?? ''] = HOST.exec(host.toLowerCase()) ?? []

  return name === 'localhost' || isIP(name) !== 0 || allowed.includes(name)
}

export function unknownHostError ({ host }: IncomingHttpHeaders): HttpError {
  const login = 'Log in as a user or with a key that has a grant of its own'
  const remedy = `${login}, or ask an operator to add the name with --http-api-host`

  return new HttpError(421, `This node doesn't know the host name ${shown(host)}. ${remedy}`)
}
