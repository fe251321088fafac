import type { Access } from '../access/access.js'
import type { SealedSegments } from '../actors/sealed/sealed-segments.js'
import type { Guard } from '../protocols/wire/calls.js'

export interface GuardOptions {
  readonly access: Access
  readonly sealedSegments: Pick<SealedSegments, 'store'>
}

/** Creates the authorization check for calls to this node, which uses the stream of each call. */
export function guardOf ({ access, sealedSegments }: GuardOptions): Guard {
  return async (caller, { right, stream, name, segment, what }) => {
    const of = segment == null ? stream : (await sealedSegments.store(segment)).header.stream
    await access.check(caller, right, { stream: of, name, what })
  }
}
