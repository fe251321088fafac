/** Asks witnesses to sign checkpoints (c2sp.org/tlog-witness). */
import { toBase64 } from '../../chain/index.js'
import { systemClock } from '../../base/clock.js'
import { withTimeout } from '../../base/deadline.js'
import { WitnessError } from '../../base/errors.js'
import { findSignature, formatCheckpoint, formatNoteKey } from './checkpoint.js'
import { formatCount } from '../../base/format-count.js'
import type { Checkpoint } from './checkpoint.js'
import type { Policy, Witness } from './policy.js'
import type { TileTree } from './tiles.js'

/** how long a witness may take to answer, in ms */
const ANSWER_MS = 10_000
/** the number of characters of a witness's answer that an error quotes */
const REASON_LENGTH_MAX = 200

interface Request {
  readonly checkpoint: Checkpoint
  readonly tree: TileTree
  /** the size (number of entries) of the last checkpoint that the witnesses have probably signed */
  readonly known: number
  readonly signal: AbortSignal
  /** receives the error of each witness that doesn't sign, even if enough others do */
  readonly onFailure: ((error: Error) => void) | undefined
}

/**
 * Returns a checkpoint with the signatures of all witnesses that answer.
 *
 * @throws {WitnessError} if these witnesses are too few for the policy
 */
export async function cosign ({ witnesses, isMet }: Policy, request: Request): Promise<Checkpoint> {
  const { checkpoint, signal, onFailure } = request
  const signatures: string[] = []
  const signed = new Set<string>()
  await Promise.all(
    witnesses.filter(({ url }) => url != null).map(async witness => {
      try {
        signatures.push(
          await withTimeout(
            systemClock,
            ANSWER_MS,
            signal,
            async signal => await askWitness(witness, { ...request, signal })
          )
        )
        signed.add(witness.name)
      } catch (err) {
        signal.throwIfAborted()
        onFailure?.(
          err instanceof WitnessError
            ? err
            : new WitnessError(
              witness.name,
              `it does not answer: ${((err as Error).cause as Error | undefined ?? err as Error).message}`
            )
        )
      }
    })
  )
  if (!isMet(signed)) {
    throw new WitnessError(
      [...signed].join(', '),
      `too few have signed the checkpoint with ${
        formatCount(checkpoint.size, 'entry', 'entries')
      }, so the previous one is kept`
    )
  }

  return { ...checkpoint, signatures: [...checkpoint.signatures, ...signatures.sort()] }
}

/** Returns the line with the witness's signature. */
async function askWitness (witness: Witness, { checkpoint, tree, known, signal }: Request): Promise<string> {
  for (let from = known, isRepeated = false;; isRepeated = true) {
    const proof = await tree.consistency(from)
    const response = await fetch(`${witness.url!.replace(/\/+$/, '')}/add-checkpoint`, {
      method: 'POST',
      body: [`old ${from}`, ...proof.map(toBase64), '', formatCheckpoint(checkpoint)].join('\n'),
      signal
    })
    const answer = await response.text()
    const size = /^\d{1,15}\n?$/.test(answer) ? Number(answer) : undefined
    if (response.status !== 409 || size == null || isRepeated) {
      const signature = response.ok ? findSignature(checkpoint.body, answer.split(/(?<=\n)/), witness.key) : undefined
      if (signature == null) {
        throw new WitnessError(witness.name, whyUnsigned(witness, response, answer))
      }

      return signature
    }
    if (size > checkpoint.size) {
      throw new WitnessError(
        witness.name,
        `it has signed a checkpoint with ${
          formatCount(size, 'entry', 'entries')
        }, and this log has ${checkpoint.size}. Either an old copy of the log is in use, or someone else has its private key`
      )
    }
    from = size
  }
}

/** Explains why a witness's answer has no valid signature. */
function whyUnsigned ({ key }: Witness, { ok, status }: Response, answer: string): string {
  if (ok) {
    return `its answer has no valid signature by ${formatNoteKey(key)}`
  }
  if (status === 404) {
    return "it doesn't know the log, or isn't a witness (status 404)"
  }
  return `status ${status}: ${answer.trim().slice(0, REASON_LENGTH_MAX)}`
}
