/** The command `verify-proof A B`, which checks that two files of proofs are of the same history. */
import { chainedHashesOf, contradictionOf, signedHistoriesOf } from '../../chain/proofs/contradiction.js'
import { isNextHeight, readProofs } from '../../chain/proofs/proof-file.js'
import { InvalidProofError } from '../../base/errors.js'
import { verifySignature } from '../../transport/signatures.js'
import { findSources } from '../input/input.js'
import { describeRecovery, recoveryJson } from '../options/recoveries.js'
import { Coverage, uncheckedStreamLine } from './coverage.js'
import type { Contradiction, SignedHistory } from '../../chain/proofs/contradiction.js'
import type { VerifiedProof } from '../../chain/proofs/proof-file.js'
import type { Height, Proof, Proven, Recovery, VerifyFileOptions } from '../../chain/index.js'
import type { Source } from '../input/input.js'
import type { Output, Terminal } from '../output/terminal.js'

/**
 * Verifies two files of proofs, and that one of them contains the other's last hash. A hash fixes all blocks before it,
 * so only that shows a common history. If the files contradict each other, prints the nodes that have signed both.
 *
 * @param files - the one that the auditor has kept, and a later one
 * @throws {InvalidProofError} if a file is invalid, unless the files are known to be of the same history, or if the
 *   later one ends before the kept one
 */
export async function compareProofs (
  files: readonly [string, string],
  options: VerifyFileOptions,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const sources = await findSources(files, terminal)
  await using one = new ComparedFile(sources[0]!, options)
  await using other = new ComparedFile(sources[1]!, options)
  const contradiction = await readSideBySide(one, other, terminal.interrupt)
  const names = files.join(' and ')
  const isStreamConfirmed = options.stream != null
  const verdict = `${names} are both ${isStreamConfirmed ? 'valid' : 'consistent'}`

  if (contradiction != null) {
    const { segment, height, signers } = contradiction
    await output.result(
      { contradiction },
      [
        `${verdict}, and contradict each other at height ${height} of segment ${segment}`,
        ...signers.map(signer => `two histories signed by ${signer}`),
        'Such a key was misused, or its disk was rolled back. Keep both files, and remove the node: catenary node remove NODE --force'
      ].join('\n')
    )
    throw new InvalidProofError(`${names} contradict each other`)
  }
  const both = [one, other]
  const differing = both.find(({ endInOther }) => endInOther === 'differs')
  if (differing != null) {
    throw new InvalidProofError(
      `${names} are of different histories, because they have different hashes for height ${
        differing.coverage.to - 1
      }. A record up to that height was changed, removed or lost. Keep both files`
    )
  }
  if (!both.some(({ endInOther }) => endInOther === 'same')) {
    throw new InvalidProofError(
      `${names} may be of different histories, because neither contains the other's last hash. Compare the older file with all records since then. To get them, run: catenary prove STREAM --from TOKEN`
    )
  }

  const sameBelow = Math.min(one.coverage.to, other.coverage.to)
  if (one.coverage.to > sameBelow) {
    throw new InvalidProofError(
      `${other.name} lacks the records of ${one.name} from height ${sameBelow} on, because it ends before them. They may have been removed. Ask for a proof up to the stream's end. If ${one.name} is the later file, name it second`
    )
  }
  const recoveries = [...new Map([...one.recoveries, ...other.recoveries]).values()]
  const ranges = both.map(({ coverage }) => coverage)
  await output.result(
    { contradiction: null, isStreamConfirmed, sameBelow, files: ranges, recoveries: recoveries.map(recoveryJson) },
    [
      `${verdict}, and have the same history below height ${sameBelow}`,
      ...isStreamConfirmed ? [] : [uncheckedStreamLine(one.streamName)],
      ...both.map(({ name, coverage }) => `${name} has ${coverage.describe()}`),
      ...recoveries.map(recovery => `recovery  ${describeRecovery(recovery)}`),
      ...both.flatMap(({ name, coverage }) => coverage.uncheckedLines(name)),
      `not checked: whether the history was rewritten from height ${sameBelow} on, and whether records outside these ranges exist`
    ].join('\n')
  )
}

/**
 * Reads both files to their ends, always continuing with the file that is behind. So proofs of the same heights meet,
 * although only one proof of each file is in memory. Returns the first contradiction between such proofs.
 */
async function readSideBySide (
  one: ComparedFile,
  other: ComparedFile,
  signal: AbortSignal
): Promise<Contradiction | undefined> {
  let contradiction: Contradiction | undefined
  await one.advance()
  await other.advance()

  for (;;) {
    signal.throwIfAborted()
    contradiction ??= contradictionOf(one.histories, other.histories)
    one.lookForEndIn(other)
    other.lookForEndIn(one)
    const [behind, ahead] = one.coverage.to <= other.coverage.to ? [one, other] : [other, one]
    if (!await behind.advance() && !await ahead.advance()) {
      return contradiction
    }
  }
}

/** A file of proofs, and what the comparison needs of its current proof. */
class ComparedFile {
  readonly name: string
  readonly coverage = new Coverage()
  /** the recoveries on which the proofs rest, by id */
  readonly recoveries = new Map<string, Recovery>()
  streamName = ''
  histories: readonly SignedHistory[] = []
  /** whether the other file contains the last hash of the current proof, or has another hash for that height */
  endInOther: 'same' | 'differs' | 'unknown' = 'unknown'
  readonly #proofs: AsyncGenerator<VerifiedProof, void, undefined>
  #proof: Proof | undefined
  #proven: Proven | undefined
  /** the result of `chainedHashesOf` for the current proof */
  #hashes = new Map<Height, string>()
  /** true if the last search for the current proof's end has looked beyond the range of the other file's proof */
  #isBeyondOther = false

  constructor (source: Source, options: VerifyFileOptions) {
    this.name = source.name
    this.#proofs = (async function* () {
      yield* readProofs(await source.open(), verifySignature, options)
    })()
  }

  /** Verifies the next proof. At the end of the file, returns false and keeps the last proof. */
  async advance (): Promise<boolean> {
    const next = await this.#proofs.next()
    if (next.done === true) {
      return false
    }
    const { proof, proven } = next.value
    this.#proof = proof
    this.#proven = proven
    this.#hashes = chainedHashesOf(proof)
    this.coverage.add(proven)
    proven.recoveries.forEach(recovery => this.recoveries.set(recovery.id, recovery))
    this.streamName = proven.name
    this.histories = signedHistoriesOf(proof, this.#hashes)
    this.endInOther = 'unknown'

    return true
  }

  lookForEndIn (other: ComparedFile): void {
    const { to, receipt } = this.#proof!
    const { from, receipt: { stream } } = other.#proof!
    const lastHash = this.#hashes.get(to)
    const theirs = other.#hashes.get(to)
    // The blocks after a proof's range only count at the end of its file, because a next proof needn't have them.
    if (this.#isBeyondOther) {
      this.endInOther = 'unknown'
    }
    this.#isBeyondOther = to > other.#proof!.to
    // The hashes in the proof of a survivor are those of the companion, and say nothing about the stream's history.
    const hasSurvivor = this.#proof!.compacted != null || other.#proof!.compacted != null
    if (stream !== receipt.stream || hasSurvivor) {
      return
    }
    const isContinued = isNextHeight(to, other.#proven!) && lastHash === other.#hashes.get(from)
    if (lastHash === theirs || isContinued) {
      this.endInOther = 'same'
    } else if (theirs != null) {
      this.endInOther = 'differs'
    }
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.#proofs.return()
  }
}
