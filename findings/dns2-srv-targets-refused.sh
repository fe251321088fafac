#!/usr/bin/env bash
# Expected: SRV records that Node.js 20 accepts also work with Node.js 26.
# Actual: Node.js 26 fails with EBADRESP if a target is compressed by a pointer to an earlier name, as dns2 writes it.
#   RFC 2782 forbids this compression.
# Versions: dns2 3.0.0, Node.js 20.20.2 and 26.10.0 (c-ares 1.34.6 and 1.34.8)
# Workaround: write the targets of SRV records without compression.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error dns2@3.0.0 > /dev/null
npm ls --depth=0 | tail -n +2
for version in 20.20.2 26.10.0; do
  mkdir "$version"
  echo '{}' > "$version/package.json"
  npm install --no-audit --no-fund --loglevel=error --prefix "$version" "node@$version" > /dev/null
done

cat > finding.mjs <<'EOF'
import { once } from 'node:events'
import dns from 'node:dns/promises'
import DNS from 'dns2'

const { Packet } = DNS
const name = '_log._tcp.nodes.example'
const server = DNS.createUDPServer((request, send) => {
  const response = Packet.createResponseFromRequest(request)
  response.answers = [{ name, type: Packet.TYPE.SRV, class: Packet.CLASS.IN, ttl: 30, priority: 0, weight: 1, port: 4001, target: 'one.nodes.example' }]
  send(response)
})
await server.listen(0, '127.0.0.1')
const resolver = new dns.Resolver({ timeout: 2000, tries: 1 })
resolver.setServers([`127.0.0.1:${server.address().port}`])
const told = await resolver.resolveSrv(name).then(([{ name }]) => name, err => err.code)
console.log(`Node.js ${process.versions.node}, c-ares ${process.versions.ares}: ${told}`)
server.close()
await once(server, 'close')

process.exitCode = told === process.argv[2] ? 0 : 1
EOF
timeout 50 20.20.2/node_modules/node/bin/node finding.mjs one.nodes.example
timeout 50 26.10.0/node_modules/node/bin/node finding.mjs EBADRESP
