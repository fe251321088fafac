import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { encodeProof, encodeSeals } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { PartitionedStream } from '../../client/index.js'
import { named, textOption } from '../arguments.js'
import { defineCommand } from '../command.js'
import { onePartition, openAny } from '../open-stream.js'
import { checkToken, logPlace } from '../place.js'

export const command = defineCommand(
  'prove <stream> <block>',
  'print a proof of one block, which can be verified without a cluster',
  {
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
        .conflicts('log', 'seals'),
    run: ({ stream: name, block, seals, log, out }) => {
      const wanted = /^\d{1,15}$/.test(block) ? { height: Number(block) } : named('<block>', () => checkToken(block))
      return async ({ client, terminal: { cwd, interrupt: signal }, output }) => {
        const whole = await openAny(client, name, signal)
        const stream = whole instanceof PartitionedStream && typeof wanted === 'string'
          ? await whole.partitionOf(wanted, { signal })
          : onePartition(whole, 'A height')
        if (log != null && out != null) {
          const { proveInLog } = await import('../../tlog/index.js')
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
        if (seals != null && proof.compacted != null) {
          throw new InvalidArgumentError('--seals: the proof of a survivor of a compaction contains its own seals')
        }
        if (seals != null) {
          await written('--seals', async () => {
            await writeFile(resolve(cwd, seals), encodeSeals(stream.id, await stream.seals(0, undefined, signal)))
          })
        }
        await output.write(encodeProof(seals == null ? proof : { ...proof, seals: [] }))
      }
    }
  }
)

async function written (option: string, write: () => Promise<void>): Promise<void> {
  await write().catch((err: unknown) => {
    throw new InvalidArgumentError(`${option}: could not write the file: ${(err as Error).message}`, { cause: err })
  })
}
