/** The compiler, for what users' programs may look like. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const COMPILER = fileURLToPath(new URL('../../node_modules/typescript-7/bin/tsc', import.meta.url))
const OPTIONS = [
  '--ignoreConfig',
  '--target',
  'es2022',
  '--module',
  'nodenext',
  '--moduleResolution',
  'nodenext',
  '--types',
  'node',
  '--strict',
  '--skipLibCheck'
]

/** Returns the compiler's errors for one or more files. The output is written next to them. */
export async function compile (files: string | readonly string[], ...options: readonly string[]): Promise<string> {
  return await promisify(execFile)(process.execPath, [COMPILER, ...OPTIONS, ...options, ...[files].flat()]).then(
    () => '',
    ({ stdout, message }: Error & { readonly stdout: string }) => stdout || message
  )
}
