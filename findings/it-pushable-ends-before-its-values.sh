#!/usr/bin/env bash
# Expected: onEnd is called once all values have been read, including buffered ones, as its documentation states.
# Actual: it is called within end(), before they are read. A file or connection that it closes is unavailable for the
#   remaining values.
# Versions: it-pushable 3.2.4
# Workaround: clean up in a finally block around the loop that reads.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error it-pushable@3.2.4 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { pushable } from 'it-pushable'

const happened = []
const values = pushable({ objectMode: true, onEnd: () => { happened.push('onEnd') } })
values.push('one').push('two').end()
for await (const value of values) {
  happened.push(value)
}
console.log(happened.join(', '))

process.exitCode = happened.join() === 'onEnd,one,two' ? 0 : 1
EOF
timeout 50 node finding.mjs
