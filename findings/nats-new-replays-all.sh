#!/usr/bin/env bash
# Expected: an ordered consumer with the policy "new" only gets messages that are published after its start, also after
#   a restart of the server.
# Actual: if it hasn't received a message yet, it gets the whole stream after the restart. The client creates the
#   consumer again after its last message, and without one, at the beginning.
# Versions: @nats-io/jetstream 3.4.0, NATS 2.9
# Workaround: start after the stream's last sequence, with the deliver_policy StartSequence and opt_start_seq.
set -euo pipefail
command -v nats-server > /dev/null || { echo 'It needs NATS: apt-get install nats-server'; exit 2; }
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @nats-io/jetstream@3.4.0 @nats-io/transport-node@3.4.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOS'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { DeliverPolicy, jetstream, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'

const free = createServer().listen(0, '127.0.0.1')
await once(free, 'listening')
const { port } = free.address()
free.close()
process.once('SIGTERM', () => { process.exit(1) })
const start = () => {
  const server = spawn('nats-server', ['-a', '127.0.0.1', '-p', `${port}`, '-js', '-sd', 'data'], { stdio: 'ignore' })
  process.once('exit', () => { server.kill('SIGKILL') })
  return server
}

let server = start()
const nats = await connect({ port, waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 200 })
const manager = await jetstreamManager(nats)
const client = jetstream(nats)
await manager.streams.add({ name: 'news', subjects: ['news'] })
for (const day of ['Monday', 'Tuesday', 'Wednesday']) {
  await client.publish('news', day)
}
const consume = async options => {
  const messages = []
  const consumer = await client.consumers.get('news', options)
  await consumer.consume({ expires: 2000, callback: message => { messages.push(message.string()) } })
  return messages
}
const { state } = await manager.streams.info('news')
const ofNew = await consume({ deliver_policy: DeliverPolicy.New })
const ofSequence = await consume({ deliver_policy: DeliverPolicy.StartSequence, opt_start_seq: state.last_seq + 1 })
await sleep(1000)
console.log('before the restart:', ofNew, ofSequence)
const before = ofNew.length

server.kill()
await once(server, 'exit')
server = start()
await sleep(8000)
await client.publish('news', 'Thursday')
await sleep(1000)
console.log('new:', ofNew)
console.log('after the last sequence:', ofSequence)

process.exit(before === 0 && ofNew.join() === 'Monday,Tuesday,Wednesday,Thursday' && ofSequence.join() === 'Thursday'
  ? 0 : 1)
EOS
timeout 50 node finding.mjs
