#!/usr/bin/env bash
# Expected: watch({ ignoreDeletes: true }) reports new values, and no removed keys.
# Actual: it omits keys that delete() removes, but not those of purge(). These arrive as entries with an empty value, so
#   a program that keeps a copy sets the key to ''.
# Versions: @nats-io/kv 3.4.0, NATS 2.9
# Workaround: check the operation of each entry: only PUT has a value.
set -euo pipefail
command -v nats-server > /dev/null || { echo 'It needs NATS: apt-get install nats-server'; exit 2; }
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @nats-io/kv@3.4.0 @nats-io/transport-node@3.4.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kvm } from '@nats-io/kv'
import { connect } from '@nats-io/transport-node'

const free = createServer().listen(0, '127.0.0.1')
await once(free, 'listening')
const { port } = free.address()
free.close()
const server = spawn('nats-server', ['-a', '127.0.0.1', '-p', `${port}`, '-js', '-sd', 'data'], { stdio: 'ignore' })
process.once('exit', () => { server.kill('SIGKILL') })
process.once('SIGTERM', () => { process.exit(1) })

const nats = await connect({ port, waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 200 })
const prices = await new Kvm(nats).create('prices')
for (const fruit of ['apple', 'pear', 'plum']) {
  await prices.put(fruit, '3')
}
const copy = {}
const watch = async () => {
  for await (const entry of await prices.watch({ ignoreDeletes: true })) {
    console.log(entry.operation, entry.key, `'${entry.string()}'`)
    copy[entry.key] = entry.string()
  }
}
watch()
await sleep(500)
await prices.delete('pear')
await prices.purge('plum')
await sleep(500)
console.log('the copy:', copy)

process.exit(copy.pear === '3' && copy.plum === '' ? 0 : 1)
EOF
timeout 50 node finding.mjs
