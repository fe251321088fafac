import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { encodeProof, encodeSeals } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { named, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { archiveOptions, withArchive } from './backup/from-archive.js'
import { onePartition } from '../options/open-stream.js'
import { checkToken, logPlace } from '../syntax/place.js'
import type { Proof } from '../../chain/index.js'
import type { LocalContext } from '../command.js'

export const command = defineCommand(
  'prove <stream> <block>',
  'print a proof of one block, which can be verified without a cluster',
  {
    example: 'orders 42',
    options: cli =>
      cli
        .positional('stream', { type: 'string', demandOption: true, describe: 'name or id of the stream' })
        .positional('block', { type: 'string', demandOption: true, describe: "the block's token or height" })
        .option('seals', {
          type: 'string',
          describe:
            'file for the seals of earlier segments, which are the same for all proofs of the stream. The proof is smaller without them, and verified with verify-proof --seals'
        })
        .option(
          'log',
          textOption(
            'URL or directory of a published log: write a proof that the log contains the block, for verification with other tools'
          )
        )
        .option(
          'out',
          textOption(
            'with --log: file for the data of the block. The proof is written to the same name with .tlog-proof'
          )
        )
        .requires('log', 'out').requires('out', 'log')
        .conflicts('log', 'seals', 'archive')
        .options(archiveOptions).requires('accept-erased', 'archive'),
    runLocally: given => {
      const wanted = wantedOf(given.block)
      return withArchive(given, async (archive, context) => {
        const { interrupt: signal } = context.terminal
        const stream = await archive.openStream(given.stream, { signal })
        const proof = await stream.prove(typeof wanted === 'string' ? wanted : { ...wanted, signal })
        await print(proof, given.seals, async () => encodeSeals(stream.id, await stream.seals(signal)), context)
      })
    },
    run: ({ stream: name, block, seals, log, out }) => {
      const wanted = wantedOf(block)
      return async context => {
        const { client, terminal: { cwd, interrupt: signal }, output } = context
        const whole = await client.openStream(name, { signal })
        const stream = whole.partitions.length > 1 && typeof wanted === 'string'
          ? await whole.partitionOf(wanted, { signal })
          : onePartition(whole, 'A height')
        if (log != null && out != null) {
          const { proveInLog } = await import('../../features/publish/index.js')
          const { height, data, proof } = await proveInLog(
            stream,
            typeof wanted === 'string' ? wanted : wanted.height,
            { log: logPlace(cwd, log), signal }
          )
          const file = resolve(cwd, out)
          await written('--out', async () => {
            await writeFile(file, data)
            await writeFile(`${file}.tlog-proof`, proof)
          })
          await output.summary({ height, data: file, proof: `${file}.tlog-proof` }, [
            `wrote ${out} and ${out}.tlog-proof`
          ])
          return
        }
        const proof = await stream.prove(typeof wanted === 'string' ? wanted : { ...wanted, signal })
        await print(
          proof,
          seals,
          async () => encodeSeals(stream.id, await stream.parts.first.seals(0, undefined, signal)),
          context
        )
      }
    }
  }
)

function wantedOf (block: string): string | { readonly height: number } {
  return /^\d{1,15}$/.test(block) ? { height: Number(block) } : named('<block>', () => checkToken(block))
}

/** Prints a proof. With a file for the seals, it writes them there instead. */
async function print (
  proof: Proof,
  sealsFile: string | undefined,
  seals: () => Promise<Uint8Array>,
  { terminal: { cwd }, output }: LocalContext
): Promise<void> {
  if (sealsFile != null && proof.compacted != null) {
    throw new InvalidArgumentError('--seals: the proof of a survivor of a compaction contains its own seals')
  }
  if (sealsFile != null) {
    await written('--seals', async () => {
      await writeFile(resolve(cwd, sealsFile), await seals())
    })
  }
  await output.write(encodeProof(sealsFile == null ? proof : { ...proof, seals: [] }))
}

async function written (option: string, write: () => Promise<void>): Promise<void> {
  await write().catch((err: unknown) => {
    throw new InvalidArgumentError(`${option}: could not write the file: ${(err as Error).message}`, { cause: err })
  })
}
