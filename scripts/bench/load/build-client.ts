/** Connects a client process with the library of the build that is measured. */
import { join } from 'node:path'
import type * as Library from '../../../src/api/index.js'
import type { RunningBuild } from '../harness/builds.js'

/** @param isOperator - Other clients get a new key, so the nodes share their time among them. */
export async function connectToBuild (
  { checkout, folder, peers }: RunningBuild['target'],
  isOperator = false
): Promise<Library.Client> {
  const { connect } = await import(join(checkout, 'dist/src/bin/index.js')) as typeof Library

  return await connect(isOperator ? { peers, keyFile: join(folder, 'operator.key') } : { peers })
}
