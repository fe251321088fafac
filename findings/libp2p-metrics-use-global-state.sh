#!/usr/bin/env bash
# Expected: prometheusMetrics({ registry }) only uses that registry, so an application and several nodes each keep their
#   metrics.
# Actual: it clears prom-client's global registry, so the application's own metrics are no longer scraped. With
#   preserveExistingMetrics, which prevents this, a second node gets no metrics, because it reuses those of the first.
# Versions: @libp2p/prometheus-metrics 5.0.31, prom-client 15.1.3
# Workaround: set preserveExistingMetrics: true, and run one node in each process.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error libp2p@3.5.2 @libp2p/tcp@11.0.30 @libp2p/noise@17.0.3 \
  @libp2p/yamux@8.0.3 @libp2p/prometheus-metrics@5.0.31 prom-client@15.1.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { noise } from '@libp2p/noise'
import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import client, { Registry } from 'prom-client'

// for Node 20
Promise.withResolvers ??= () => {
  const it = {}
  it.promise = new Promise((...ends) => { [it.resolve, it.reject] = ends })
  return it
}
const node = options => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  ...options
})

new client.Counter({ name: 'jobs_total', help: 'Jobs done' }).inc()
const scraped = async () => (await client.register.metrics()).includes('jobs_total 1')
const before = await scraped()
const first = new Registry()
const nodes = [await node({ metrics: prometheusMetrics({ registry: first }) })]
const after = await scraped()
console.log(`jobs_total is scraped before the first node starts: ${before}, afterwards: ${after}`)

const second = new Registry()
nodes.push(await node({ metrics: prometheusMetrics({ registry: second, preserveExistingMetrics: true }) }))
await nodes[0].dial(nodes[1].getMultiaddrs())
const count = registry => registry.getMetricsAsArray().filter(({ name }) => name.startsWith('libp2p_')).length
console.log(`libp2p's metrics of the first node: ${count(first)}, of the second: ${count(second)}`)
await Promise.all(nodes.map(node => node.stop()))

process.exitCode = before && !after && count(first) > 0 && count(second) === 0 ? 0 : 1
EOF
timeout 50 node finding.mjs
