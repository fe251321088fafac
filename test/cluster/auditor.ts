/** Runs the auditor's programs among the examples. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

const FOLDER = join(import.meta.dirname, '../../../examples/verify')
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024

/** A line that `audit.py` prints. */
export interface AuditedRecord {
  readonly height: number
  readonly key?: string | null
  readonly json?: unknown
  readonly value?: string
  readonly erased?: true
}

export interface Audited {
  readonly code: number | null
  readonly records: readonly AuditedRecord[]
  /** the lines on standard error */
  readonly report: readonly string[]
}

/** Runs `audit.py` on a file of proofs, with the id of a stream, the tokens for `--has`, and more arguments. */
export function audit (python: string, file: string, id: string, has: readonly string[], ...more: string[]): Audited {
  const args = ['-B', 'audit.py', id, ...has.flatMap(token => ['--has', token]), ...more]
  const options = { cwd: FOLDER, input: file, encoding: 'utf8', maxBuffer: OUTPUT_BYTES_MAX } as const
  const { status, stdout, stderr } = spawnSync(python, args, options)

  return {
    code: status,
    records: stdout.split('\n').slice(0, -1).map(line => JSON.parse(line) as AuditedRecord),
    report: stderr.trimEnd().split('\n')
  }
}

/** Runs `erasure.py` on a file of statements, with the id of a stream. */
export function checkErasures (python: string, file: string, id: string): { code: number | null, output: string } {
  const options = { cwd: FOLDER, input: file, encoding: 'utf8' } as const
  const { status, stdout, stderr } = spawnSync(python, ['-B', 'erasure.py', id], options)

  return { code: status, output: stdout + stderr }
}

/** Splits a file into its proofs. */
export function proofsIn (file: string): string[] {
  return file.split(/(?<=^\}\n)/m)
}
