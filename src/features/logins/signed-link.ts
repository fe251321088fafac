/**
 * Links for browsers, which can't send a login. A link is a signature that lets its holder read one key of one stream
 * over HTTP, with the permissions that its signer has at that time. The nodes store nothing for it.
 */
import { concat, fromBase64Url, fromText, idToHash, isHashId, isPeerId, toBase64Url } from '../../chain/index.js'
import { LoginError } from './identity.js'
import type { Signer, StreamId, VerifySignature } from '../../chain/index.js'

/** the longest time for which a link can be valid: a day */
export const LINK_MS_MAX = 24 * 60 * 60_000
/** the parameter of a URL that has the link */
export const LINK_PARAMETER = 'link'
export const LINK_EXPIRED = 'The link has expired. Ask the application for a new one'

const DOMAIN = 'catenary/link/1'
/** The unused bits of the signature's last character must be zero, so that a holder can't make further links. */
const FORM = /^(\w+)\.(\w+)\.(\w{1,64})\.([1-9]\d{0,14})\.([\w-]{85}[AQgw])$/
/** how far a signer's clock may be ahead of a node's, in ms */
const AHEAD_MS_MAX = 60_000

export interface Link {
  /** the peer id of the key that has signed */
  readonly signer: string
  /** the id of the whole stream */
  readonly stream: StreamId
  readonly key: string
  /** any offset of the key. It tells the key from all earlier and later keys of the same name */
  readonly offset: string
  /** when the link expires, in ms since 1970 */
  readonly untilMs: number
}

/** Returns the value of the parameter `link`. It leaves out the key, which is in the URL's path. */
export async function signLink (signer: Signer, link: Omit<Link, 'signer'>): Promise<string> {
  const signature = toBase64Url(await signer.sign(signedBytes(link)))

  return [signer.peerId, link.stream, link.offset, link.untilMs, signature].join('.')
}

/**
 * Returns the link that a parameter stands for. Its errors never quote the parameter, because they may be logged.
 *
 * @throws {LoginError} unless the link is valid now, and for this key
 */
export async function checkLink (
  text: string,
  key: string,
  { verify, nowMs }: { readonly verify: VerifySignature, readonly nowMs: number }
): Promise<Link> {
  const [, signer = '', stream = '', offset = '', until, signature] = FORM.exec(text) ?? []
  if (signature == null || !isPeerId(signer) || !isHashId(stream)) {
    throw new LoginError('The parameter link is not a link. Use the whole path that the application has signed')
  }
  const link = { signer, stream, key, offset, untilMs: Number(until) }
  if (nowMs >= link.untilMs) {
    throw new LoginError(LINK_EXPIRED)
  }
  if (link.untilMs > nowMs + LINK_MS_MAX + AHEAD_MS_MAX) {
    throw new LoginError("The link lasts for more than a day. Check its signer's clock")
  }
  if (!await verify(signer, signedBytes(link), fromBase64Url(signature))) {
    throw new LoginError('The link is for another key, or was changed. Use the path that the application has signed')
  }

  return link
}

function signedBytes ({ stream, offset, untilMs, key }: Omit<Link, 'signer'>): Uint8Array {
  return concat([fromText(DOMAIN), idToHash(stream), fromText(`${offset}.${untilMs}.${key}`)])
}
