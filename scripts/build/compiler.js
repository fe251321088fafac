// Runs a C compiler.
import { execFile } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'

/** The reason why the addon can't be built on this machine. */
export class BuildError extends Error {}

/** Compiles each source into the folder, on all cores and in this order. Returns the object files. */
export async function compileAll (command, sources, folder) {
  const objectOf = source => join(folder, `${basename(source, '.c')}.o`)
  const waiting = sources.values()
  const results = await Promise.allSettled(Array.from({ length: availableParallelism() }, async () => {
    for (const source of waiting) {
      await run([...command, '-c', '-o', objectOf(source), source])
    }
  }))
  const failed = results.find(({ status }) => status === 'rejected')
  if (failed != null) {
    throw failed.reason
  }

  return sources.map(objectOf)
}

/** @throws {BuildError} if the program is missing or fails */
export async function run ([command, ...args]) {
  try {
    await promisify(execFile)(command, args)
  } catch (err) {
    if (typeof err.code === 'string') {
      // a missing program is reported as EACCES if the user may not search some folder of PATH
      throw new BuildError(['ENOENT', 'EACCES'].includes(err.code) ? `there is no ${command}` : err.message)
    }
    throw new BuildError(`${command} ended with ${err.code ?? err.signal}: ${err.stderr.trim().split('\n', 1)[0]}`)
  }
}
