/**
 * `npm run check -- go`: compiles all `.proto` files with protoc, and runs a client on go-libp2p against three nodes,
 * whose master is killed. Needs Go and protoc (`apt-get install protobuf-compiler libprotobuf-dev`).
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { startTestnet } from '../../src/cli/testnet/testnet.js'

const ROOT = join(import.meta.dirname, '../../..')
const MODULE = 'example.com/client'

async function build (folder: string): Promise<void> {
  const run = (program: string, ...args: string[]): void => {
    execFileSync(program, args, { cwd: folder, stdio: 'inherit' })
  }
  const files = (await readdir(join(ROOT, 'src'), { recursive: true })).filter(name => name.endsWith('.proto'))
  await cp(join(ROOT, 'scripts/checks/go-client'), folder, { recursive: true })
  run('go', 'build', '-mod=mod', '-o', 'protoc-gen-go', 'google.golang.org/protobuf/cmd/protoc-gen-go')
  const source = `--proto_path=${join(ROOT, 'src')}`
  run('protoc', source, '--descriptor_set_out=all.pb', ...files)
  const used = files.filter(file => /^(chain|protocols)\b/.test(file))
  const options = [`--go_opt=module=${MODULE}`, ...used.map(file => `--go_opt=M${file}=${MODULE}/pb`)]
  run('protoc', source, '--plugin=./protoc-gen-go', '--go_out=.', ...options, ...used)
  run('go', 'build', '-mod=mod', '-o', 'client', '.')
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-go-'))
try {
  await build(folder)
  const testnet = await startTestnet({ data: join(folder, 'data') })
  try {
    const client = spawn(join(folder, 'client'), testnet.peers, { stdio: ['ignore', 'pipe', 'inherit'] })
    const closing = once(client, 'close')
    for await (const line of createInterface(client.stdout)) {
      await testnet.nodes.find(({ peerId }) => line === `kill ${peerId}`)?.kill('SIGKILL')
      console.log(line)
    }
    const [code] = await closing as [number | null]
    console.log(code === 0 ? 'RIGHT' : 'WRONG')
    process.exitCode = code ?? 1
  } finally {
    await testnet.stop()
  }
} finally {
  await rm(folder, { recursive: true })
}
