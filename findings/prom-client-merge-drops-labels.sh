#!/usr/bin/env bash
# Expected: Registry.merge() returns the metrics of both registries, each with its default labels.
# Actual: the default labels are lost, so the metrics of two nodes can't be distinguished.
# Versions: prom-client 15.1.3
# Workaround: render each registry separately, or put the label on the metrics.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error prom-client@15.1.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import client from 'prom-client'

const { Gauge, Registry } = client
const registryOf = (node, name) => {
  const registry = new Registry()
  registry.setDefaultLabels({ node })
  new Gauge({ name, help: 'Jobs', registers: [registry] }).set(1)
  return registry
}
const lines = async registry => (await registry.metrics()).split('\n').filter(line => line.startsWith('jobs'))
const nodes = [registryOf('a', 'jobs_waiting'), registryOf('b', 'jobs_running')]
const apart = (await Promise.all(nodes.map(lines))).flat()
const merged = await lines(Registry.merge(nodes))
console.log('apart:', apart)
console.log('merged:', merged)

process.exitCode = apart[0] === 'jobs_waiting{node="a"} 1' && merged[0] === 'jobs_waiting 1' ? 0 : 1
EOF
timeout 50 node finding.mjs
