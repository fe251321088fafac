/** The test vectors that all verifiers of proofs share. `scripts/build/proof-vectors.ts` writes them. */
import { join } from 'node:path'
import { CatenaryError } from '../../src/base/errors.js'
import { decodeRecord, toBase64, verifyProofFile } from '../../src/chain/index.js'
import { verifySignature } from './examples.js'
import type { StreamRecord } from '../../src/chain/index.js'

export const VECTORS_FILE = join(import.meta.dirname, '../../../examples/verify/vectors.json')

export interface ProofVector {
  readonly name: string
  readonly stream: string
  readonly recoveries: readonly string[]
  /** the records, with their bytes in base64 */
  readonly expected: readonly object[] | 'invalid'
  readonly proof: string
}

/** Returns the answer of Catenary's own verifier. */
export async function answerTo (
  { proof, stream, recoveries }: Omit<ProofVector, 'expected'>
): Promise<ProofVector['expected']> {
  const text = (bytes?: Uint8Array): string | null => bytes == null ? null : toBase64(bytes)
  try {
    const { blocks, content } = await verifyProofFile(proof, verifySignature, { stream, recoveries })
    return blocks.map(({ height, data }) => {
      const record: StreamRecord = content === 'records' ? decodeRecord(data) : { headers: [], value: data }
      const headers = record.headers.map(({ name, value }) => ({ name, value: text(value) }))
      return { offset: height, key: text(record.key), headers, value: text(record.value) }
    })
  } catch (err) {
    if (err instanceof CatenaryError) {
      return 'invalid'
    }
    throw err
  }
}
