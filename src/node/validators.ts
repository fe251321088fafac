/** Validators for the options of a node's calls, besides numbers, choices and texts. */
import { multiaddr } from '@multiformats/multiaddr'
import { Validator } from '../base/options.js'
import { dialable, isAddress } from '../bootstrap/addresses.js'
import { isNodeName, NODE_NAME_WORDS } from '../chain/index.js'

/** of a file or directory */
export const path = new Validator<string>(
  'a path',
  value => typeof value === 'string' && value !== '' && !value.includes('\0'),
  undefined
)

export const nodeName = new Validator<string>(
  NODE_NAME_WORDS,
  value => typeof value === 'string' && isNodeName(value),
  undefined
)

/** a multiaddr as text */
export const address = new Validator<string>(
  'a multiaddr',
  value => typeof value === 'string' && isMultiaddr(value),
  undefined
)

/** a listening address with a TCP port */
export const tcpAddress = new Validator<string>('a multiaddr with a TCP port', isAddress, undefined)

/** an address at which others can reach a node: see `dialable` */
export const announced = new Validator<string>(
  'an address that others can dial: a multiaddr with a TCP port, or HOST:PORT',
  value => typeof value === 'string' && dialable(value) != null,
  undefined
)

function isMultiaddr (text: string): boolean {
  try {
    return multiaddr(text).getComponents().length > 0
  } catch {
    // any error means that it is invalid
    return false
  }
}
