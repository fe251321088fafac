#!/usr/bin/env bash
# Expected: with setContentType() and metrics(), a registry can answer each scrape in the requested format.
# Actual: the first response in OpenMetrics removes "_total" from the names of the counters themselves. From then on,
#   scrapes in the classic format get other names, and lose their series.
# Versions: prom-client 15.1.3
# Workaround: use one format, or a registry with its own counters for each format.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error prom-client@15.1.3 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import client from 'prom-client'

const { Counter, Registry } = client
const registry = new Registry()
new Counter({ name: 'jobs_total', help: 'Jobs done', registers: [registry] }).inc()
const scrape = async format => {
  registry.setContentType(format)
  const line = (await registry.metrics()).split('\n').find(line => line.startsWith('jobs'))
  console.log(`${format.split(';')[0]}: ${line}`)
  return line
}
const before = await scrape(Registry.PROMETHEUS_CONTENT_TYPE)
await scrape(Registry.OPENMETRICS_CONTENT_TYPE)
const after = await scrape(Registry.PROMETHEUS_CONTENT_TYPE)

process.exitCode = before === 'jobs_total 1' && after === 'jobs 1' ? 0 : 1
EOF
timeout 50 node finding.mjs
