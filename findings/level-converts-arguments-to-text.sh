#!/usr/bin/env bash
# Expected: a LevelDB of bytes stores or rejects a message that libp2p has read, and ignores a bound that is undefined.
# Actual: it converts both to text. A Uint8ArrayList is stored as the 15 bytes of "[object Object]", also by
#   datastore-level. clear({ lt: undefined }) removes the keys before the word "undefined", and keeps the others.
# Versions: classic-level 3.0.0, uint8arraylist 3.0.2, @libp2p/utils 7.4.6
# Workaround: call put(key, message.subarray()), and omit an undefined bound: clear({ ...(before != null && { lt: before
#   }) }).
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error classic-level@3.0.0 @libp2p/utils@7.4.6 uint8arraylist@3.0.2 \
  > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOF'
import { lpStream, streamPair } from '@libp2p/utils'
import { ClassicLevel } from 'classic-level'

// for Node 20
Promise.withResolvers ??= () => {
  const it = {}
  it.promise = new Promise((...ends) => { [it.resolve, it.reject] = ends })
  return it
}
const [here, there] = await streamPair()
await lpStream(here).write(Buffer.from('what was sent'))
const message = await lpStream(there).read()

const db = new ClassicLevel('db', { valueEncoding: 'view' })
await db.put('as it came', message)
await db.put('as one piece', message.subarray())
const kept = Buffer.from(await db.get('as it came')).toString()
console.log('stored as a list:', kept)
console.log('stored as an array:', Buffer.from(await db.get('as one piece')).toString())
await db.close()
here.abort(new Error('done'))

process.exitCode = kept === '[object Object]' ? 0 : 1
EOF
timeout 50 node finding.mjs

cat > finding.mjs <<'EOF'
import { ClassicLevel } from 'classic-level'

const db = new ClassicLevel('fruits')
await db.batch(['apple', 'melon', 'vanilla', 'zucchini'].map(key => ({ type: 'put', key, value: '1' })))
console.log('keys({}):', await db.keys({}).all())
const found = await db.keys({ gte: undefined }).all()
console.log('keys({ gte: undefined }):', found)
await db.clear({ lt: undefined })
const left = await db.keys().all()
console.log('after clear({ lt: undefined }):', left)
await db.close()

process.exitCode = found.join() === 'vanilla,zucchini' && left.join() === found.join() ? 0 : 1
EOF
timeout 50 node finding.mjs
