#!/usr/bin/env bash
# Expected: an empty entry is stored like any other, because append() accepts it and returns its offset.
# Actual: streams end at that entry, without an error. After the log is reopened, the next entry overwrites the hidden
#   ones. In the file, a length of 0 marks the end.
# Versions: async-append-only-log 4.3.10
# Workaround: use a codec that puts a byte before each entry.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error async-append-only-log@4.3.10 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOS'
import AsyncAppendOnlyLog from 'async-append-only-log'

const done = call => new Promise((resolve, reject) => {
  call((err, result) => { err == null ? resolve(result) : reject(err) })
})
const append = async (log, entry) => {
  const offset = await done(callback => { log.append(Buffer.from(entry), callback) })
  await done(callback => { log.onDrain(callback) })
  return offset
}
const read = log => new Promise(resolve => {
  const entries = []
  log.stream({ offsets: false }).pipe({
    paused: false, write: entry => { entries.push(entry.toString()) }, end: () => { resolve(entries) }
  })
})
const get = (log, offset) => done(callback => { log.get(offset, callback) }).then(String, err => err.message)

let log = AsyncAppendOnlyLog('entries')
await append(log, 'Monday')
await append(log, '')
const offset = await append(log, 'Wednesday')
const [streamed, there] = [await read(log), await get(log, offset)]
console.log('streamed:', streamed, 'by its offset:', there)
await done(callback => { log.close(callback) })

log = AsyncAppendOnlyLog('entries')
await append(log, 'Thursday')
const after = (await get(log, offset)).replaceAll('\0', '')
console.log('opened again, and appended to:', after)

process.exit(streamed.join() === 'Monday' && there === 'Wednesday' && after !== there ? 0 : 1)
EOS
timeout 50 node finding.mjs
