import { execFile } from 'node:child_process'
import { access, constants, writeFile } from 'node:fs/promises'
import { promisify } from 'node:util'

const execute = promisify(execFile)
const DROP_CACHES = '/proc/sys/vm/drop_caches'

/** Whether this user may have the kernel forget what it holds of files. */
export async function canDropPageCache (): Promise<boolean> {
  try {
    await access(DROP_CACHES, constants.W_OK)
    return true
  } catch {
    // no: not root, or a container
    return false
  }
}

/**
 * Makes the kernel write dirty pages and drop its page cache, except for pages that a process has mapped and used.
 */
export async function dropPageCache (): Promise<void> {
  await execute('sync')
  await writeFile(DROP_CACHES, '3')
}
