/** Reads the files that people give to Catenary, up to a limit. */
import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { InvalidArgumentError } from '../errors.js'
import { toUtf8 } from '../saved-text.js'

/** the maximum size of a file with settings, a secret, certificates or a policy */
export const TEXT_FILE_BYTES_MAX = 4 * 1024 * 1024

/** Reads a file or a pipe. @throws {InvalidArgumentError} if it is too large. Other errors are those of `node:fs` */
export async function readLimited (path: string, bytesMax: number): Promise<Buffer> {
  const bytes = await buffer(createReadStream(path, { end: bytesMax }))
  if (bytes.length > bytesMax) {
    throw new InvalidArgumentError(`${path} is over the limit of ${bytesMax} bytes. Check that it is the right file`)
  }

  return bytes
}

/** Reads a text file in any encoding that `toUtf8` knows. @throws as `readLimited` */
export async function readText (path: string, bytesMax = TEXT_FILE_BYTES_MAX): Promise<string> {
  return new TextDecoder().decode(toUtf8(await readLimited(path, bytesMax)))
}
