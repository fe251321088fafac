#!/usr/bin/env bash
# Expected: with enableExemplars, inc(5) and inc({ queue: 'a' }, 5) still count 5.
# Actual: both count 1, and the label is silently lost, because such a counter takes a single object.
# Versions: prom-client 15.1.3
# Workaround: change every call to inc({ value: 5, labels: { queue: 'a' } }) when you enable exemplars.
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
const count = async enableExemplars => {
  const registry = new Registry(Registry.OPENMETRICS_CONTENT_TYPE)
  const about = { name: 'jobs_total', help: 'Jobs done', labelNames: ['queue'] }
  const jobs = new Counter({ ...about, registers: [registry], enableExemplars })
  jobs.inc(5)
  jobs.inc({ queue: 'a' }, 5)
  const lines = (await registry.metrics()).split('\n').filter(line => line.startsWith('jobs'))
  console.log(`exemplars ${enableExemplars ? 'on' : 'off'}:`, lines)
  return lines.join()
}
const off = await count(false)
const on = await count(true)

process.exitCode = off === 'jobs_total 5,jobs_total{queue="a"} 5' && on === 'jobs_total 2' ? 0 : 1
EOF
timeout 50 node finding.mjs
