#!/usr/bin/env bash
# Expected: an action that arrives late is sorted in by its time, also in the log's indexes.
# Actual: its place in the whole log is correct, but in its index it comes before its predecessor. So a query for the
#   last title of a task returns the previous one. This only happens if the log has a newer action of another index.
# Versions: @logux/core 0.12.2
# Workaround: read the log without the index, and filter by `meta.indexes`.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @logux/core@0.12.2 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { Log, MemoryStore } from '@logux/core'

async function read (actions) {
  const log = new Log({ nodeId: 'server', store: new MemoryStore() })
  for (const [time, task, title] of actions) {
    await log.add({ type: 'rename', title }, { id: `${time} phone 0`, indexes: [task], reasons: ['history'] })
  }
  const titles = async index => {
    const titles = []
    await log.each({ order: 'created', index }, ({ title }, { indexes }) => {
      if (indexes.includes('task 7')) {
        titles.push(title)
      }
    })
    return titles.join()
  }
  return { ofLog: await titles(), ofIndex: await titles('task 7') }
}
const titles = [[1, 'task 7', 'one'], [2, 'task 7', 'two'], [3, 'task 7', 'three']]
const inOrder = await read(titles)
const late = await read([...titles.slice(0, 2), [4, 'task 8', 'other'], titles[2]])
console.log('titles of a task, newest first, when they arrive in order:', inOrder)
console.log('when the newest arrives after a later one of another task:', late)

const right = 'three,two,one'
process.exitCode = inOrder.ofLog === right && inOrder.ofIndex === right && late.ofLog === right &&
  late.ofIndex === 'two,three,one' ? 0 : 1
EOF
timeout 50 node finding.mjs
