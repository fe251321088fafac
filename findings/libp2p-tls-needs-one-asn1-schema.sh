#!/usr/bin/env bash
# Expected: a program can use the newest @peculiar/asn1-schema next to @libp2p/tls, which gets its own older copy.
# Actual: npm then installs one older copy for each package below @libp2p/tls. Each copy has its own registry of
#   schemas, so no certificate can be made, and every dial fails: "Cannot get schema for 'AlgorithmIdentifier' target".
# Versions: libp2p 3.6.2, @libp2p/tls 3.1.20, @peculiar/asn1-schema 3.3.1, npm 11
# Workaround: depend on the major version of @peculiar/asn1-schema that @libp2p/tls uses, which is 2.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

cat > finding.mjs <<'EOF'
import { tcp } from '@libp2p/tcp'
import { tls } from '@libp2p/tls'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'

const node = () => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [tls()],
  streamMuxers: [yamux()]
})
const [here, there] = [await node(), await node()]
console.log(await here.dial(there.getMultiaddrs()).then(() => 'connected', err => err.message))
await Promise.all([here.stop(), there.stop()])
EOF

dial_with () {
  mkdir "$1"
  cp finding.mjs "$1"
  cd "$1"
  echo '{}' > package.json
  npm install --no-audit --no-fund --loglevel=error "@peculiar/asn1-schema@$1" "@peculiar/asn1-x509@$1" \
    libp2p@3.6.2 @libp2p/tcp@11.0.37 @libp2p/tls@3.1.20 @libp2p/yamux@8.0.16 > /dev/null
  timeout 50 node finding.mjs
}
older=$(dial_with 2.11.1)
newer=$(dial_with 3.3.1)
echo "with @peculiar/asn1-schema 2.11.1: $older"
echo "with @peculiar/asn1-schema 3.3.1: $newer"

[ "$older" = connected ] && [[ $newer == *'Cannot get schema'* ]]
