import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { eventually } from '../../../test/cluster/eventually.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { Client, Stream } from '../../../src/api/surface.js'

/** what a block takes in a segment besides its data */
const BLOCK_EXTRA_BYTES = 24
export const WAIT_MS = 3_600_000

/** A testnet in a temporary directory whose nodes have an archive, and its operator. */
export class ArchivingTestnet implements AsyncDisposable {
  private constructor (readonly data: string, readonly testnet: Testnet, readonly client: Client) {}

  /** @param options - returns the nodes' options, with `--archive`, given the temporary directory */
  static async start (nodes: number, options: (data: string) => readonly string[]): Promise<ArchivingTestnet> {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes, data, settings: () => options(data) })
    const client = await connect({ peers: testnet.peers, keyFile: join(data, OPERATOR_KEY_FILE), deadlineMs: 120_000 })

    return new ArchivingTestnet(data, testnet, client)
  }

  /** Returns the paths of a stream's data files on a node. */
  async filesOf (stream: Stream, node: { readonly data: string }): Promise<string[]> {
    const folder = join(node.data, 'streams', stream.id)
    const names = await readdir(folder).catch(() => [])

    return names.filter(name => name.endsWith('.data')).map(name => join(folder, name))
  }

  /**
   * Resolves once each node has only the stream's open segment and its newest sealed one. It looks at their files,
   * because asking for the archive's status would cost them requests and CPU time.
   */
  async untilArchived (stream: Stream): Promise<void> {
    await eventually('all is archived', async () => {
      await delay(200)
      const files = await Promise.all(this.testnet.nodes.map(async node => await this.filesOf(stream, node)))
      return files.every(({ length }) => length <= 2)
    }, WAIT_MS)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.client.close()
    await this.testnet.stop()
    await rm(this.data, { recursive: true })
  }
}

/** Fills about so many bytes of segments with copies of a block. */
export async function fillWith (stream: Stream, block: Uint8Array, bytes: number): Promise<void> {
  const writer = stream.writer()
  for (let written = 0; written < bytes; written += block.length + BLOCK_EXTRA_BYTES) {
    if (!writer.write(block)) {
      await writer.drained()
    }
  }
  await writer.close()
}
