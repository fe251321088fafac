import { APIS } from '../../../src/features/kafka/wire/apis.js'
import { encodeResponse } from '../../../src/features/kafka/wire/codec.js'
import type { ApiName, RequestOf, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { Api } from '../../../src/features/kafka/wire/schema.js'
import type { Handlers, Session } from '../../../src/features/kafka/session.js'

type Some<T> = T extends Uint8Array ? T : T extends object ? { readonly [K in keyof T]?: Some<T[K]> } : T

/** A request with only the fields that matter to a test. */
export type SomeOf<Name extends ApiName> = Some<RequestOf<Name>>

/**
 * Passes a request to its handler, and returns the response.
 *
 * @throws {TypeError} if the response can't be encoded
 */
export async function askHandler<Name extends ApiName> (
  handlers: Partial<Handlers>,
  name: Name,
  request: SomeOf<Name>,
  session: Session
): Promise<ResponseOf<Name>> {
  const api: Api = [...APIS.values()].find(api => api.name === name)!
  const response = (await handlers[name]!(request as RequestOf<Name>, { ...session, leaving: session.signal }))!
  encodeResponse(api, session.version, 0, response)

  return response
}
