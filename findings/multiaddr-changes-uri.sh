#!/usr/bin/env bash
# Expected: a URI that is converted to a multiaddr and back names the same resource.
# Actual: its path and query are unescaped: a%2Fb becomes a/b, and a value with an ampersand becomes two values. A final
#   / is lost.
# Versions: @multiformats/uri-to-multiaddr 10.0.0, @multiformats/multiaddr-to-uri 12.0.0
# Workaround: store the URI in addition to the multiaddr. Only the host and the port are always preserved.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @multiformats/uri-to-multiaddr@10.0.0 \
  @multiformats/multiaddr-to-uri@12.0.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri'
import { uriToMultiaddr } from '@multiformats/uri-to-multiaddr'

const changed = []
for (const path of ['jobs/7', 'a%2Fb', 'find?name=a%26b=c']) {
  const uri = `http://node.example/${path}`
  const address = uriToMultiaddr(uri)
  const back = multiaddrToUri(address)
  console.log(`${uri}\n  is ${address}\n  is ${back}`)
  if (back !== uri) {
    changed.push(back)
  }
}

process.exitCode = changed.join(' ') === 'http://node.example/a/b http://node.example/find?name=a&b=c' ? 0 : 1
EOF
timeout 50 node finding.mjs
