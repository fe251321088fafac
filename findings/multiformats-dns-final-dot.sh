#!/usr/bin/env bash
# Expected: the resolver for "local" also gets "web.default.svc.cluster.local.". This is the same name, and the final
#   dot keeps Kubernetes from trying all search domains first.
# Actual: the dot hides the domain, so the query goes to the default resolver, which doesn't know the name.
# Versions: @multiformats/dns 1.0.15, which resolves libp2p's /dnsaddr
# Workaround: remove the dot before the query.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @multiformats/dns@1.0.15 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { dns, RecordType } from '@multiformats/dns'

let asked
const resolver = name => async domain => {
  asked = name
  return { Status: 0, Answer: [{ name: domain, type: RecordType.A, TTL: 60, data: '127.0.0.1' }] }
}
const resolvers = { 'local.': resolver('the one for local'), '.': resolver('the one for all others') }
const ask = async domain => {
  await dns({ resolvers }).query(domain)
  console.log(`${domain} asks ${asked}`)
  return asked
}
const without = await ask('web.default.svc.cluster.local')
const withDot = await ask('web.default.svc.cluster.local.')

process.exitCode = without === 'the one for local' && withDot === 'the one for all others' ? 0 : 1
EOF
timeout 50 node finding.mjs
