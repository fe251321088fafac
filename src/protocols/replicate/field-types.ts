/** The types of fields that only `replicate.proto` has. */
import { checkMax } from '../../base/protobuf.js'
import { LISTENER_LENGTH_MAX } from '../../chain/pb/options.pb.js'
import type { FieldType } from '../../base/protobuf.js'

/** A `HOST:PORT` of limited length. */
export type ListenerAddress = string

export const listenerAddressField: FieldType<string, ListenerAddress> = {
  encode: address => address,
  decode: (address, name) => checkMax(address, LISTENER_LENGTH_MAX, name)
}
