/** Generates a Python client from a node's OpenAPI description, and verifies the proof that the client fetches. */
import { strictEqual } from 'node:assert'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { MAIN } from '../../bench/harness/command.js'
import { pythonPackage, SCRIPTS } from '../kafka-logins/programs.js'

const execute = promisify(execFile)

export async function checkGeneratedClient (folder: string): Promise<void> {
  const path = [pythonPackage('openapi-python-client', '0.29.1'), folder].join(delimiter)
  const options = { cwd: folder, env: { ...process.env, PYTHONPATH: path } }
  const testnet = await startTestnet({ nodes: 3, data: join(folder, 'cluster'), httpApi: true })
  try {
    const [url] = testnet.httpServers as [string]
    // Without hooks, the generator doesn't need its formatter.
    await writeFile(join(folder, 'config.json'), JSON.stringify({ post_hooks: [] }))
    const generate = ['generate', '--url', `${url}/v1/openapi.json`, '--meta', 'none', '--config', 'config.json']
    await execute('python3', ['-m', 'openapi_python_client', ...generate, '--fail-on-warning'], options)
    const written = await execute('python3', [join(SCRIPTS, 'http/use_generated.py'), url], options)
    process.stdout.write(written.stdout)
    strictEqual(written.stdout.split('\n')[0], "read ada {'item': 'book'}")

    await using client = await connect({ peers: testnet.peers })
    const { id } = await client.openStream('orders')
    const verified = await execute(process.execPath, [MAIN, 'verify-proof', 'order.proof', '--stream', id], options)
    process.stdout.write(verified.stdout + verified.stderr)
  } finally {
    await testnet.stop()
  }
}
