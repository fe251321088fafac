/**
 * What each request that changes something accepts. It refuses every other parameter and condition, because a client
 * that sends one expects an effect: `DELETE …?height=1` isn't meant to remove the stream.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { headerOf } from '../call.js'
import { hasBody } from '../server/request-body.js'
import type { Call } from '../call.js'

type Write = 'PUT' | 'POST' | 'DELETE'

interface Accepted {
  /** They apply to the records of the body, so a request without a body accepts none. */
  readonly parameters: readonly string[]
  readonly conditions: readonly string[]
}

/** the headers that make a request conditional, or change what it does. Proxies and clients may add all others */
const CONDITION = /^(?:(?:if|idempotency|stream|producer|catenary)(?:-|$)|(?:content-)?range$)/

const OF_STREAM: Readonly<Record<Write, Accepted>> = {
  PUT: { parameters: ['key', 'header'], conditions: ['idempotency-key'] },
  POST: { parameters: ['key', 'header'], conditions: ['idempotency-key', 'if-match'] },
  DELETE: { parameters: [], conditions: [] }
}
const OF_KEY: Readonly<Record<Write, Accepted>> = {
  PUT: { parameters: ['header'], conditions: ['idempotency-key', 'stream-closed', 'stream-expires-at', 'stream-ttl'] },
  POST: {
    parameters: ['header'],
    conditions: [
      'idempotency-key',
      'if-match',
      'producer-epoch',
      'producer-id',
      'producer-seq',
      'stream-closed',
      'stream-seq'
    ]
  },
  DELETE: { parameters: [], conditions: ['idempotency-key'] }
}

/** @throws {InvalidArgumentError} naming the first parameter or header that the request doesn't accept */
export function checkAccepted (call: Call): void {
  const { request, query, key, hasEnvelopes } = call
  const method = request.method as Write
  const accepted = (key == null ? OF_STREAM : OF_KEY)[method]
  const parameters = hasBody(request) && !hasEnvelopes ? accepted.parameters : []
  const parameter = [...query.keys()].find(name => !parameters.includes(name))
  if (parameter != null) {
    throw refusalOf(call, `the parameter ${shown(parameter)}`, parameters, method === 'DELETE' || parameter === 'key')
  }
  const condition = Object.keys(request.headers).find(name =>
    isCondition(call, name) && !accepted.conditions.includes(name)
  )
  if (condition != null) {
    throw refusalOf(call, `the header ${condition}`, accepted.conditions, OF_KEY[method].conditions.includes(condition))
  }
  if (method === 'DELETE' && hasBody(request)) {
    throw refusalOf(call, 'a body', [], true)
  }
}

/** The protocol demands that `Stream-Closed: false` counts as absent. */
function isCondition (call: Call, name: string): boolean {
  return CONDITION.test(name) && !(name === 'stream-closed' && headerOf(call, name)!.toLowerCase() === 'false')
}

/** @param suitsKey - true if the client probably means a single key */
function refusalOf (call: Call, what: string, accepted: readonly string[], suitsKey: boolean): Error {
  const { request: { method }, name, key } = call
  const others = accepted.length === 0 ? 'none' : `only ${accepted.join(', ')}`
  const advice = key == null && suitsKey
    ? `. For a single key, add a slash and the key to the path: /v1/stream/${encodeURIComponent(name)}/KEY`
    : ''

  return new InvalidArgumentError(
    `Nothing was changed, because this ${method} has ${what}. It accepts ${others}${advice}`
  )
}
