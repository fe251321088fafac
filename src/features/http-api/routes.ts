/** The routes of the API, and the headers that its requests may have. */
import { InvalidArgumentError } from '../../base/errors.js'
import { HttpError } from './problem.js'

/** the methods of each route `/v1/ROUTE/NAME`. After the name of a stream, a path may have a slash and a key */
export const ROUTES = {
  stream: ['GET', 'HEAD', 'POST', 'PUT', 'DELETE'],
  records: ['GET', 'HEAD', 'POST', 'PUT', 'DELETE'],
  record: ['GET'],
  proof: ['GET'],
  proofs: ['GET'],
  'openapi.json': ['GET']
} as const

/** the headers that a page of an allowed origin may send */
export const REQUEST_HEADERS = [
  'authorization',
  'content-type',
  'idempotency-key',
  'if-match',
  'if-none-match',
  'last-event-id',
  'producer-epoch',
  'producer-id',
  'producer-seq',
  'stream-closed',
  'stream-expires-at',
  'stream-seq',
  'stream-ttl'
]

const PATH = /^\/v1\/(?:(openapi\.json)|(stream|records)\/([^/]+)(?:\/(.*))?|(record|proofs?)\/(.+))$/

export type Route = keyof typeof ROUTES
export type Method<R extends Route = Route> = typeof ROUTES[R][number]

export interface RoutedUrl {
  readonly route: Route
  readonly name: string
  readonly key: string | undefined
  readonly query: URLSearchParams
}

/**
 * Splits the URL of a request. It doesn't resolve `..`, because that may be part of a key.
 *
 * @throws {HttpError} for an unknown path; {@link InvalidArgumentError} for an invalid escape
 */
export function routeOf (url: string): RoutedUrl {
  const at = url.includes('?') ? url.indexOf('?') : url.length
  const [, document, streamRoute, stream, key, otherRoute, rest] = PATH.exec(url.slice(0, at)) ?? []
  const route = document ?? streamRoute ?? otherRoute
  if (route == null) {
    throw new HttpError(
      404,
      'There is no such route. Streams are at /v1/stream/NAME, and /v1/openapi.json lists all routes'
    )
  }
  const query = url.slice(at + 1)
  try {
    decodeURIComponent(query) // `URLSearchParams` would silently replace what is invalid, and so select another key.
    return {
      route: route as Route,
      name: decodeURIComponent(stream ?? rest ?? ''),
      key: key && decodeURIComponent(key),
      query: new URLSearchParams(query)
    }
  } catch (err) {
    throw new InvalidArgumentError('The URL has an escape that is not UTF-8. Write a percent sign as %25', {
      cause: err
    })
  }
}

/** @throws {HttpError} if a route doesn't have a method */
export function checkMethod (route: Route, method: string | undefined): Method {
  const methods: readonly string[] = ROUTES[route]
  if (method == null || !methods.includes(method)) {
    throw new HttpError(405, `This route has the methods ${methods.join(', ')}`, { allow: methods.join(', ') })
  }

  return method as Method
}
