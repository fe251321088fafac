#!/usr/bin/env bash
# Expected: every message of sendSubEntries() is stored once and delivered with its offset, as the client's README
#   describes.
# Actual: with a publisherRef, all batches are confirmed, but only the first is stored, because they have the same id.
#   Offsets restart at 0 in each batch, so a consumer that starts at a true offset drops the batches. Of batches that
#   RabbitMQ stores in one chunk, as it does under load, only the first is read.
# Versions: rabbitmq-stream-js-client 1.0.0, RabbitMQ 3.10
# Workaround: use send(), which batches automatically.
set -euo pipefail
server=/usr/lib/rabbitmq/bin/rabbitmq-server
[ -x "$server" ] || server=$(command -v rabbitmq-server) ||
  { echo 'It needs RabbitMQ: apt-get install rabbitmq-server'; exit 2; }
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error rabbitmq-stream-js-client@1.0.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect as open, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, Offset } from 'rabbitmq-stream-js-client'
import connections from 'rabbitmq-stream-js-client/dist/connection.js'

// for RabbitMQ 3.10, which doesn't support this request
connections.Connection.prototype.exchangeCommandVersions = async () => {}

const free = async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  server.close()
  return port
}
const start = async () => {
  const [names, nodes, port] = [await free(), await free(), await free()]
  const folder = process.cwd()
  writeFileSync('enabled_plugins', '[rabbitmq_stream].')
  writeFileSync('rabbitmq.conf', `listeners.tcp = none
stream.listeners.tcp.1 = 127.0.0.1:${port}
stream.advertised_host = 127.0.0.1
stream.advertised_port = ${port}
`)
  const env = {
    ...process.env, HOME: folder, ERL_EPMD_PORT: names, ERL_EPMD_ADDRESS: '127.0.0.1',
    RABBITMQ_NODENAME: 'finding@localhost', RABBITMQ_DIST_PORT: nodes,
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    RABBITMQ_MNESIA_BASE: `${folder}/data`, RABBITMQ_LOG_BASE: `${folder}/log`,
    RABBITMQ_CONFIG_FILE: `${folder}/rabbitmq.conf`, RABBITMQ_ENABLED_PLUGINS_FILE: `${folder}/enabled_plugins`
  }
  const servers = [
    spawn('epmd', { env, stdio: 'ignore', detached: true }),
    spawn(process.env.SERVER, { env, stdio: 'ignore', detached: true })
  ]
  process.once('exit', () => { servers.forEach(({ pid }) => { process.kill(-pid, 'SIGKILL') }) })
  process.once('SIGTERM', () => { process.exit(1) })
  const isUp = async () => {
    const socket = open(port, '127.0.0.1')
    const up = await once(socket, 'connect').then(() => true, () => false)
    socket.destroy()
    return up
  }
  while (!await isUp()) {
    await sleep(200)
  }
  return port
}

const port = await start()
const client = await connect({ hostname: '127.0.0.1', port, username: 'guest', password: 'guest', vhost: '/' })
const read = async (stream, offset = Offset.first()) => {
  const messages = []
  const consumer = await client.declareConsumer({ stream, offset }, message => { messages.push(message) })
  await sleep(1500)
  await consumer.close()
  return messages
}
const publisherOf = async options => {
  await client.createStream({ stream: options.stream, arguments: {} })
  const publisher = await client.declarePublisher(options)
  publisher.confirmed = 0
  publisher.on('publish_confirm', (err, ids) => { publisher.confirmed += err == null ? ids.length : 0 })
  return publisher
}
const sendDays = async publisher => {
  for (const day of ['Monday', 'Tuesday', 'Wednesday']) {
    await publisher.sendSubEntries(['morning', 'evening'].map(time => ({ content: Buffer.from(`${day}, ${time}`) })))
    await sleep(200)
  }
}

const named = await publisherOf({ stream: 'named', publisherRef: 'reporter' })
await sendDays(named)
const stored = (await read('named')).map(({ content }) => content.toString())
console.log(`${named.confirmed} batches of 2 were confirmed; the stream has:`, stored)

const plain = await publisherOf({ stream: 'plain' })
await sendDays(plain)
await plain.send(Buffer.from('Thursday'))
await sleep(200)
const list = messages => messages.map(({ offset, content }) => `${offset}: ${content}`)
const all = list(await read('plain'))
const later = list(await read('plain', Offset.offset(2n)))
console.log('from the start:', all)
console.log('from offset 2, which is Tuesday morning:', later)

const busy = await publisherOf({ stream: 'busy' })
const batch = Array.from({ length: 3 }, () => ({ content: Buffer.from('news') }))
await Promise.all(Array.from({ length: 300 }, async () => { await busy.sendSubEntries(batch) }))
while (busy.confirmed < 300) {
  await sleep(100)
}
await busy.send(Buffer.from('the last'))
await sleep(500)
const messages = await read('busy')
const last = messages.pop()
console.log(`${last.offset} messages are before '${last.content}', and ${messages.length} of them were read`)
await client.close()

const drops = named.confirmed === 3 && stored.join() === 'Monday, morning,Monday, evening'
const miscounts = all[2] === '0: Tuesday, morning' && all[6] === '6: Thursday' && later.join() === '6: Thursday'
const skips = last.offset === 900n && messages.length < 900
process.exit(drops && miscounts && skips ? 0 : 1)
EOF
SERVER="$server" timeout 100 node finding.mjs
