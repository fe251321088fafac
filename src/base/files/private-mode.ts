import { chmod, stat } from 'node:fs/promises'
import { warn } from '../warn.js'

/** the errors for changing the mode of another user's file, or on a read-only disk */
const NOT_OURS = ['EPERM', 'EACCES', 'EROFS', 'ENOTSUP']

/**
 * Removes other users' access to a file or folder. If the system doesn't let this process do that, as with a mounted
 * secret or a restored volume that belongs to root, it emits the warning `CATENARY_OPEN_TO_OTHERS` and continues.
 *
 * @param mode - the new mode
 * @throws the system's error, if the path doesn't exist or can't be inspected
 */
export async function makePrivate (path: string, mode: number): Promise<void> {
  const found = await stat(path)
  if ((found.mode & 0o077) === 0) {
    return
  }

  try {
    await chmod(path, mode)
  } catch (err) {
    if (!NOT_OURS.includes((err as NodeJS.ErrnoException).code ?? '')) {
      throw err
    }
    const octal = (bits: number): string => (bits & 0o777).toString(8).padStart(4, '0')
    warn(
      `Other users may have access to ${path}: its mode is ${octal(found.mode)}, and could not be changed to ${
        octal(mode)
      } (${(err as Error).message}). It is used as it is`,
      'CATENARY_OPEN_TO_OTHERS'
    )
  }
}
