#!/usr/bin/env bash
# Expected: Emmett's in-memory store returns the same events as its store for PostgreSQL.
# Actual: the first event is at position 1 in both, but in memory, `from: 1n` starts after it. A reader that resumes
#   after its last position misses an event in memory, and one that resumes at it gets a repeat from PostgreSQL. With
#   `from`, `maxCount: 2n` returns 2 events in memory, and 3 from PostgreSQL.
# Versions: @event-driven-io/emmett 0.42.0, @event-driven-io/emmett-postgresql 0.42.0, PostgreSQL 15
# Workaround: read from the last position that you have seen, and skip events that aren't after it.
set -euo pipefail
for bin in /usr/lib/postgresql/*/bin; do :; done
[ -x "$bin/initdb" ] || { echo 'It needs PostgreSQL: apt-get install postgresql'; exit 2; }
folder=$(mktemp -d)
# PostgreSQL doesn't run as root
as() { if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$@"; else "$@"; fi; }
trap 'as "$bin/pg_ctl" -D "$folder/data" -m immediate stop > /dev/null 2>&1 || true; rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @event-driven-io/emmett@0.42.0 \
  @event-driven-io/emmett-postgresql@0.42.0 > /dev/null
npm ls --depth=0 | tail -n +2

mkdir data
[ "$(id -u)" != 0 ] || { chmod 755 . && chown postgres data; }
as "$bin/initdb" -D "$folder/data" -U finding -A trust --no-sync > /dev/null
as "$bin/pg_ctl" -D "$folder/data" -l "$folder/data/log" -w \
  -o "-c listen_addresses= -c unix_socket_directories=$folder/data" start > /dev/null

cat > finding.mjs <<'EOF'
import { getInMemoryEventStore } from '@event-driven-io/emmett'
import { getPostgreSQLEventStore } from '@event-driven-io/emmett-postgresql'

const seen = 2n
const read = async (name, store) => {
  await store.appendToStream('order', ['ordered', 'paid', 'packed', 'sent'].map(type => ({ type, data: {} })))
  const positions = async options => {
    const { events } = await store.readStream('order', options)
    return events.map(({ metadata }) => metadata.streamPosition)
  }
  const next = await positions({ from: seen + 1n })
  const page = await positions({ from: 1n, maxCount: 2n })
  const left = (await positions({ from: seen })).filter(position => position > seen)
  console.log(`${name}: all ${await positions()}; from 3: ${next}; 2 from 1: ${page}; from 2, but after it: ${left}`)
  return [next, page, left].join(' ')
}
const inMemory = await read('in memory', getInMemoryEventStore())
const store = getPostgreSQLEventStore(`postgresql://finding@/postgres?host=${process.cwd()}/data`)
const inPostgreSQL = await read('in PostgreSQL', store)

process.exit(inMemory === '4 2,3 3,4' && inPostgreSQL === '3,4 1,2,3 3,4' ? 0 : 1)
EOF
timeout 50 node finding.mjs
