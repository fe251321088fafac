#!/usr/bin/env bash
# Expected: the signal of writeLock() only limits the wait for the lock, as with navigator.locks.
# Actual: if the signal aborts later, the lock passes to the next waiter, and its holder isn't notified. Both write
#   concurrently, and an update is lost. With readLock(), one writes while the other reads.
# Versions: mortice 3.3.1, which libp2p's peer store uses
# Workaround: don't pass AbortSignal.timeout(), but the signal of a controller whose timer you clear once you have the
#   lock.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error mortice@3.3.1 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import mortice from 'mortice'

// for Node 20
Promise.withResolvers ??= () => {
  const it = {}
  it.promise = new Promise((...ends) => { [it.resolve, it.reject] = ends })
  return it
}

let count
async function add (lock, options) {
  const release = await lock.writeLock(options)
  const before = count
  await sleep(500)
  count = before + 1
  release()
}
async function addTwice (name, options) {
  count = 0
  const lock = mortice({ name })
  await Promise.all([add(lock, options), add(lock)])
  return count
}
const plain = await addTwice('plain')
const limited = await addTwice('limited', { signal: AbortSignal.timeout(200) })
console.log(`1 added twice to 0: ${plain} without a signal, ${limited} with one`)

process.exitCode = plain === 2 && limited === 1 ? 0 : 1
EOF
timeout 50 node finding.mjs
