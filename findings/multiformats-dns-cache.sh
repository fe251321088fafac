#!/usr/bin/env bash
# Expected: a response with a TTL of an hour is requested once an hour, because the cache is on by default.
# Actual: every query is sent again. Responses are stored by the name of their type, "A", and looked up by its number,
#   1.
# Versions: @multiformats/dns 1.0.15, with its resolver for DNS over HTTPS
# Workaround: cache the results of query() yourself.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @multiformats/dns@1.0.15 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { dns } from '@multiformats/dns'
import { dnsJsonOverHttps } from '@multiformats/dns/resolvers'

let asked = 0
const Answer = [{ name: 'node.example', type: 1, TTL: 3600, data: '127.0.0.1' }]
const server = createServer((request, response) => {
  asked++
  response.setHeader('content-type', 'application/dns-json')
  response.end(JSON.stringify({ Status: 0, Question: [{ name: 'node.example', type: 1 }], Answer }))
}).listen(0, '127.0.0.1')
await once(server, 'listening')

const resolver = dns({ resolvers: { '.': dnsJsonOverHttps(`http://127.0.0.1:${server.address().port}/dns-query`) } })
for (let query = 0; query < 20; query++) {
  await resolver.query('node.example')
}
console.log(`20 queries for one name with an hour to live were asked ${asked} times`)
server.close()
server.closeAllConnections()

process.exitCode = asked === 20 ? 0 : 1
EOF
timeout 50 node finding.mjs
