#!/usr/bin/env bash
# Expected: protons follows proto3. It reads repeated numbers whether they are packed or not, keeps an unknown enum
#   value as a number, and merges concatenated messages, including nested ones.
# Actual: it misreads packed numbers, which protobufjs and protoc write by default: usually with an unrelated error, but
#   sometimes silently. It rejects a whole message for an unknown enum value. It merges only the outermost fields.
# Versions: protons 9.0.2, compared with protobufjs 8.8.1
# Workaround: declare [packed = false], use an int32 instead of an enum that may grow, and merge decoded objects
#   yourself.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error protons@9.0.2 protons-runtime@7.1.2 protobufjs@8.8.1 \
  esbuild@0.28.2 > /dev/null
npm ls --depth=0 | tail -n +2

cat > message.proto <<'EOF'
syntax = "proto3";
message Sample {
  repeated uint32 counts = 1;
  uint32 total = 2;
}
EOF
node_modules/.bin/protons message.proto
node_modules/.bin/esbuild message.ts --outfile=message.mjs --log-level=error

cat > finding.mjs <<'EOF'
import protobufjs from 'protobufjs'
import { Sample } from './message.mjs'

const other = (await protobufjs.load('message.proto')).lookupType('Sample')
const read = counts => {
  let read
  try {
    read = Sample.decode(other.encode({ counts }).finish())
  } catch (err) {
    read = err.message
  }
  console.log({ counts }, 'is read as', read)
  return read
}
const refused = read([1, 2, 3])
const changed = read([16, 5])

process.exitCode = typeof refused === 'string' && changed.counts?.join() === '2' && changed.total === 5 ? 0 : 1
EOF
timeout 50 node finding.mjs

cat > message.proto <<'EOF'
syntax = "proto3";
enum State { WAITING = 0; RUNNING = 1; }
message Job {
  string name = 1;
  State state = 2;
}
EOF
node_modules/.bin/protons message.proto
node_modules/.bin/esbuild message.ts --outfile=message.mjs --log-level=error
sed 's/RUNNING = 1;/& PAUSED = 2;/' message.proto > newer.proto

cat > finding.mjs <<'EOF'
import protobufjs from 'protobufjs'
import { Job } from './message.mjs'

const newer = (await protobufjs.load('newer.proto')).lookupType('Job')
const older = (await protobufjs.load('message.proto')).lookupType('Job')
const bytes = newer.encode({ name: 'backup', state: 2 }).finish()

console.log('protobufjs with the old schema reads', older.decode(bytes).toJSON())
let refused
try {
  console.log('protons with the old schema reads', Job.decode(bytes))
} catch (err) {
  refused = err
  console.log('protons with the old schema throws', `${err}`)
}
process.exitCode = refused == null ? 1 : 0
EOF
timeout 50 node finding.mjs

cat > message.proto <<'EOF'
syntax = "proto3";
message Place {
  string host = 1;
  string folder = 2;
}
message Job {
  string name = 1;
  Place place = 2;
}
EOF
node_modules/.bin/protons message.proto
node_modules/.bin/esbuild message.ts --outfile=message.mjs --log-level=error

cat > finding.mjs <<'EOF'
import protobufjs from 'protobufjs'
import { Job } from './message.mjs'

const other = (await protobufjs.load('message.proto')).lookupType('Job')
const before = other.encode({ name: 'backup', place: { host: 'alpha', folder: '/var' } }).finish()
const change = other.encode({ place: { host: 'beta' } }).finish()
const bytes = Buffer.concat([before, change])

const merged = other.decode(bytes).toJSON()
const read = Job.decode(bytes)
console.log('protobufjs reads', merged)
console.log('protons reads', read)

process.exitCode = merged.place.folder === '/var' && read.place?.folder === '' ? 0 : 1
EOF
timeout 50 node finding.mjs
