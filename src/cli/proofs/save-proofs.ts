import { open } from 'node:fs/promises'
import { encodeProof } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { proveRange } from '../../client/read/prove-range.js'
import { PRIVATE_FILE } from '../output/private-file.js'
import type { ProvingStream, RangeToProve } from '../../client/read/prove-range.js'

/** Writes the file of `append --proof`: consecutive proofs of the appended blocks. */
export async function saveProofs (stream: ProvingStream, range: RangeToProve, path: string): Promise<void> {
  const file = await written(open(path, 'w', PRIVATE_FILE.mode))
  try {
    for await (const proof of proveRange(stream, range)) {
      await written(file.writeFile(encodeProof(proof)))
    }
  } finally {
    await file.close()
  }
}

async function written<T> (step: Promise<T>): Promise<T> {
  try {
    return await step
  } catch (err) {
    throw new InvalidArgumentError(
      `the records were appended, but the proof could not be written: ${(err as Error).message}`,
      { cause: err }
    )
  }
}
