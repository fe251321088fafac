import { contradictionOf, signedHistoriesOf } from '../../chain/proofs/contradiction.js'
import { decodeProof, filesIn, verifyProofFile } from '../../chain/proofs/proof-file.js'
import { InvalidProofError } from '../../base/errors.js'
import { verifySignature } from '../../transport/signatures.js'
import { findSources } from '../input/input.js'
import type { SignedHistory } from '../../chain/proofs/contradiction.js'
import type { VerifyFileOptions } from '../../chain/index.js'
import type { Output, Terminal } from '../output/terminal.js'

/**
 * Verifies two files of proofs. If they contradict each other, prints the nodes that have signed both.
 *
 * @throws {InvalidProofError} if a file is invalid, or if the files contradict each other
 */
export async function compareProofs (
  files: readonly [string, string],
  options: VerifyFileOptions,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const one = await read(files[0], options, terminal)
  const other = await read(files[1], options, terminal)
  const names = files.join(' and ')
  const contradiction = contradictionOf(one.histories, other.histories)
  if (contradiction != null) {
    const { segment, height, signers } = contradiction
    await output.result(
      { contradiction },
      [
        `${names} are both valid, and contradict each other at height ${height} of segment ${segment}`,
        ...signers.map(signer => `two histories signed by ${signer}`),
        'Such a key was misused, or its disk was rolled back. Keep both files, and remove the node: catenary node remove NODE --force'
      ].join('\n')
    )
    throw new InvalidProofError(`${names} contradict each other`)
  }

  const [place] = [...one.tokens].find(([place, token]) => (other.tokens.get(place) ?? token) !== token) ?? []
  if (place != null) {
    throw new InvalidProofError(
      `${names} have different blocks at ${place}, in different segments. To name the signers, compare proofs of the first segment that has two seals`
    )
  }
  await output.result({ contradiction: null }, `${names} are both valid, and show no contradiction`)
}

async function read (
  file: string,
  options: VerifyFileOptions,
  terminal: Terminal
): Promise<{ readonly histories: SignedHistory[], readonly tokens: Map<string, string> }> {
  const [source] = await findSources([file], terminal)
  const histories: SignedHistory[] = []
  const tokens = new Map<string, string>()
  for await (const bytes of filesIn(await source!.open())) {
    terminal.interrupt.throwIfAborted()
    const { stream, blocks } = await verifyProofFile(bytes, verifySignature, options)
    histories.push(...signedHistoriesOf(decodeProof(bytes)))
    blocks.forEach(({ height, token }) => tokens.set(`height ${height} of ${stream}`, token))
  }

  return { histories, tokens }
}
