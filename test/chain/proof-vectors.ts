/** The test vectors that all verifiers of proofs share. `scripts/build/proof-vectors.ts` writes them. */
import { join } from 'node:path'
import { CatenaryError } from '../../src/base/errors.js'
import { verifyProofFile } from '../../src/chain/index.js'
import { verifySignature } from './examples.js'

export const VECTORS_FILE = join(import.meta.dirname, '../../../examples/verify/vectors.json')

export interface ProofVector {
  readonly name: string
  readonly stream: string
  readonly recoveries: readonly string[]
  /** the records, in their JSON form */
  readonly expected: readonly object[] | 'invalid'
  readonly proof: string
}

/** Returns the answer of Catenary's own verifier. */
export async function answerTo (
  { proof, stream, recoveries }: Omit<ProofVector, 'expected'>
): Promise<ProofVector['expected']> {
  try {
    const { records } = await verifyProofFile(proof, verifySignature, { stream, recoveries })
    return records.map(record => record.toJSON())
  } catch (err) {
    if (err instanceof CatenaryError) {
      return 'invalid'
    }
    throw err
  }
}
