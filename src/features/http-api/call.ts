/** One request, after its client has been identified. */
import { InvalidArgumentError } from '../../base/errors.js'
import { shown } from '../../base/options.js'
import type { IncomingMessage } from 'node:http'
import type { Lane } from '../../protocols/wire/admission.js'
import type { HttpCaller } from './server/callers.js'
import type { Reply } from './server/reply.js'

export interface Call {
  readonly request: IncomingMessage
  readonly reply: Reply
  readonly caller: HttpCaller
  /** the place where the request's work waits for its turn */
  readonly lane: Lane
  /** the stream's name or the token, from the path */
  readonly name: string
  /** what follows the stream's name in the path; undefined if the request is for the whole stream */
  readonly key: string | undefined
  readonly query: URLSearchParams
  /** true for `/v1/records/`, whose bodies have whole records instead of only their values */
  readonly hasEnvelopes: boolean
}

export function headerOf ({ request }: Pick<Call, 'request'>, name: string): string | undefined {
  return request.headers[name]?.toString()
}

/** @throws {InvalidArgumentError} if the parameter is given more than once */
export function parameterOf ({ query }: Pick<Call, 'query'>, name: string): string | undefined {
  const [value, ...others] = query.getAll(name)
  if (others.length > 0) {
    throw new InvalidArgumentError(`The parameter ${name} is given ${others.length + 1} times. Give it once`)
  }

  return value
}

/** Returns the names and values of all parameters `header`. @throws {InvalidArgumentError} */
export function headerParameters ({ query }: Call): Array<[name: string, value: string]> {
  return query.getAll('header').map(pair => {
    const at = pair.indexOf('=')
    if (at < 1) {
      throw new InvalidArgumentError(`The parameter header is ${shown(pair)}. Write it as header=NAME=VALUE`)
    }
    return [pair.slice(0, at), pair.slice(at + 1)]
  })
}
