/** Validators for the options of a node's calls, besides numbers, choices and texts. */
import { isIP } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import { custom } from '../../base/options.js'
import { dialable, isAddress } from '../../bootstrap/addresses.js'
import { isNodeName, NODE_NAME_WORDS } from '../../chain/index.js'
import { LISTENER_LENGTH_MAX } from '../../chain/pb/options.pb.js'
import { splitListener } from './listener.js'
import {
  checkWebAddress,
  HTTP_ADDRESS_LENGTH_MAX,
  parseHttpAddress,
  WEB_ADDRESS_LENGTH_MAX
} from '../../observe/http-address.js'

/** of a file or directory */
export const path = custom<string>(
  'a path',
  value => typeof value === 'string' && value !== '' && !value.includes('\0')
)

export const nodeName = custom<string>(NODE_NAME_WORDS, value => typeof value === 'string' && isNodeName(value))

/** a multiaddr as text */
export const address = custom<string>('a multiaddr', value => typeof value === 'string' && isMultiaddr(value))

/** a listening address with a TCP port */
export const tcpAddress = custom<string>('a multiaddr with a TCP port', isAddress)

/** an address at which others can reach a node: see `dialable` */
export const announced = custom<string>(
  'an address that others can dial: a multiaddr with a TCP port, or HOST:PORT',
  value => typeof value === 'string' && dialable(value) != null
)

/** where an HTTP server listens: see `parseHttpAddress` */
export const httpAddress = custom<string>(
  'a port, or a host and a port such as 127.0.0.1:9464',
  value => typeof value === 'string' && value.length <= HTTP_ADDRESS_LENGTH_MAX && parseHttpAddress(value) != null
)

/** like `httpAddress`, for a port that clients have to know */
export const fixedHttpAddress = custom<string>(
  'a port other than 0, or a host and a port such as 0.0.0.0:4437',
  value => parseHttpAddress(httpAddress.needed.check(value, 'the address')).port !== 0
)

export const hostName = custom<string>(
  'a host name without a port, such as log.example',
  value => typeof value === 'string' && /^[\w.-]{1,253}$/.test(value)
)

/** an origin, as browsers send it */
export const webOrigin = custom<string>(
  'an origin in lower case and without a path, such as https://app.example',
  value => typeof value === 'string' && URL.canParse(value) && new URL(value).origin === value
)

export const addressRange = custom<string>('an IP address, or a range such as 10.0.0.0/24', value => {
  const [, ip = '', bits = '0'] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(typeof value === 'string' ? value : '') ?? []

  return isIP(ip) !== 0 && Number(bits) <= (isIP(ip) === 4 ? 32 : 128)
})

/** where a node serves Kafka clients: see `parseListener` */
export const kafkaListener = custom<string>(
  '[HOST:]PORT, or [HOST:]PORT=HOST:PORT',
  value => typeof value === 'string' && value.length <= LISTENER_LENGTH_MAX && splitListener(value) != null
)

export const webAddress = custom<string>(
  'an address that begins with https:// or http://',
  value => typeof value === 'string' && value.length <= WEB_ADDRESS_LENGTH_MAX && checkWebAddress(value) != null
)

function isMultiaddr (text: string): boolean {
  try {
    return multiaddr(text).getComponents().length > 0
  } catch {
    // any error means that it is invalid
    return false
  }
}
