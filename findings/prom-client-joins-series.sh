#!/usr/bin/env bash
# Expected: two different sets of labels are two series, whatever their values are.
# Actual: prom-client identifies a set by joining its names and values with colons and commas. If values contain these,
#   two sets can have the same text, and both are counted under the labels of the first.
# Versions: prom-client 15.1.3
# Workaround: don't put free text into labels, or replace its colons and commas.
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
const about = { name: 'searches', help: 'Searches', labelNames: ['filter', 'page'] }
const searches = new Counter({ ...about, registers: [registry] })
searches.inc({ filter: 'kind:book,page:2' })
searches.inc({ filter: 'kind:book', page: '2' })
const series = (await registry.metrics()).split('\n').filter(line => line.startsWith('searches'))
console.log(series)

process.exitCode = series.length === 1 && series[0].endsWith(' 2') ? 0 : 1
EOF
timeout 50 node finding.mjs
