/** The test vectors that all verifiers of proofs share. `scripts/build/proof-vectors.ts` writes them. */
import { join } from 'node:path'
import { CatenaryError } from '../../src/base/errors.js'
import { fromText, verifyProofFile, verifyProofFiles } from '../../src/chain/index.js'
import { recordLineOf } from '../../src/chain/records/record-json.js'
import { describeRecovery } from '../../src/cli/options/recoveries.js'
import { verifySignature } from './examples.js'
import type { Proven } from '../../src/chain/index.js'

export const VECTORS_FILE = join(import.meta.dirname, '../../../examples/verify/vectors.json')

export interface ProofVector {
  readonly name: string
  readonly stream: string
  readonly recoveries: readonly string[]
  readonly recoveryKeys: readonly string[]
  /** only for the audit of a range: the tokens that the auditor has kept, or the stream's id */
  readonly has?: readonly string[]
  /** the exact line of each record with data, and of each accepted recovery */
  readonly expected: { readonly records: readonly string[], readonly recoveries: readonly string[] } | 'invalid'
  /** one proof, or the consecutive proofs of a range */
  readonly proof: string
}

/** Returns the answer of Catenary's own verifier. */
export async function answerTo (vector: Omit<ProofVector, 'expected'>): Promise<ProofVector['expected']> {
  const { proof, has, ...options } = vector
  let proofs: Proven[]
  try {
    proofs = has == null
      ? [await verifyProofFile(proof, verifySignature, options)]
      : await Array.fromAsync(verifyProofFiles([fromText(proof)], verifySignature, options))
  } catch (err) {
    if (err instanceof CatenaryError) {
      return 'invalid'
    }
    throw err
  }
  if (has != null && !passesAudit(proofs, has)) {
    return 'invalid'
  }
  const recoveries = proofs.flatMap(({ recoveries }) => recoveries.map(each => `recovery  ${describeRecovery(each)}`))

  return { records: proofs.flatMap(linesOf), recoveries: [...new Set(recoveries)] }
}

function passesAudit (proofs: readonly Proven[], has: readonly string[]): boolean {
  const tokens = proofs.flatMap(({ records }) => records.map(({ token }) => token))
  if (proofs[0]?.from === 0) {
    tokens.push(proofs[0].stream)
  }

  return has.every(token => tokens.includes(token)) && proofs.every(({ leftOut }) => leftOut.length === 0)
}

function linesOf ({ records, content, name }: Proven): string[] {
  // No vector is of the first of several partitions, whose name has no number.
  const [, number] = name.split('/')

  return records.map(record => {
    const { height, token, timestamp, author, data } = record
    const origin = { partition: number == null ? undefined : Number(number), height, token, timestamp, author }
    return recordLineOf(origin, content === 'records' ? record.parts() : { headers: [], value: data })
  })
}
