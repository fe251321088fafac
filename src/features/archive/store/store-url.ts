/** Checks the location of a store. */
import { InvalidArgumentError } from '../../../base/errors.js'

const SCHEMES = ['s3', 'https', 'http']
const FORMS = 'Use s3://BUCKET/PREFIX, the https:// URL of a public bucket, or the path of a directory'

/**
 * Returns the URL of a location, without a slash at its end; undefined for the path of a directory.
 *
 * @throws {InvalidArgumentError} if it is neither. The message doesn't repeat the location, which may have a password
 */
export function urlOf (location: string): URL | undefined {
  // A scheme needs at least two letters, because a single letter is a drive of Windows.
  const scheme = /^([a-z][a-z0-9+.-]+):\//i.exec(location)?.[1]?.toLowerCase()
  if (location === '') {
    throw new InvalidArgumentError(`Invalid location: it is empty. ${FORMS}`)
  }
  if (scheme == null) {
    return undefined
  }
  if (!SCHEMES.includes(scheme)) {
    throw new InvalidArgumentError(`Invalid location: the scheme ${scheme}: is unknown. ${FORMS}`)
  }
  // The raw text is checked, because a secret key may contain slashes, which would hide it from the URL parser.
  if (/[@?#]/.test(location)) {
    throw new InvalidArgumentError(
      'Invalid location: a URL must not have a user, a password or parameters. Set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL instead'
    )
  }

  const text = location.replace(/\/+$/, '')
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url == null || url.host === '' || url.pathname.includes('//') || !isDecodable(url.pathname)) {
    throw new InvalidArgumentError(`Invalid location: the URL is malformed. ${FORMS}`)
  }
  if (scheme === 's3' && !/^[\w.-]+$/.test(url.host)) {
    throw new InvalidArgumentError(
      `Invalid location: ${url.host} is not the name of a bucket. Use s3://BUCKET/PREFIX, and name the server in AWS_ENDPOINT_URL`
    )
  }

  return url
}

function isDecodable (path: string): boolean {
  try {
    decodeURIComponent(path)
    return true
  } catch {
    return false
  }
}
