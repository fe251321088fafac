#!/usr/bin/env bash
# Expected: the store returns an event as it was appended, so a parcel number that was text stays text.
# Actual: text that looks like a large number becomes a BigInt, which loses leading zeros and hexadecimal notation. This
#   then applies to all JSON that pg reads in the process, also from other tables. The in-memory store, which tests use,
#   keeps the text.
# Versions: @event-driven-io/emmett-postgresql 0.42.0 with its @event-driven-io/dumbo 0.12.7, pg 8.23.1, PostgreSQL 15
# Workaround: call setNodePostgresTypeRawParser({ force: true }) of dumbo. Values that were appended as BigInt then
#   become text.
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
  @event-driven-io/emmett-postgresql@0.42.0 @event-driven-io/dumbo@0.12.7 pg@8.23.1 > /dev/null
npm ls --depth=0 | tail -n +2

mkdir data
[ "$(id -u)" != 0 ] || { chmod 755 . && chown postgres data; }
as "$bin/initdb" -D "$folder/data" -U finding -A trust --no-sync > /dev/null
as "$bin/pg_ctl" -D "$folder/data" -l "$folder/data/log" -w \
  -o "-c listen_addresses= -c unix_socket_directories=$folder/data" start > /dev/null

cat > finding.mjs <<'EOF'
import { setNodePostgresTypeRawParser } from '@event-driven-io/dumbo'
import { getInMemoryEventStore } from '@event-driven-io/emmett'
import { getPostgreSQLEventStore } from '@event-driven-io/emmett-postgresql'
import pg from 'pg'

const data = { parcel: '00340434161094015902', hash: '0x52908400098527886e0f7030069857d2' }
const read = async (name, store) => {
  const { events: [event] } = await store.readStream('order')
  console.log(`${name}:`, event.data)
  return event.data.parcel === data.parcel && event.data.hash === data.hash
}
const inMemory = getInMemoryEventStore()
const connection = `postgresql://finding@/postgres?host=${process.cwd()}/data`
const store = getPostgreSQLEventStore(connection)
for (const each of [inMemory, store]) {
  await each.appendToStream('order', [{ type: 'sent', data }])
}
const kept = await read('in memory', inMemory)
const changed = !await read('in PostgreSQL', store)

const other = new pg.Client(connection)
await other.connect()
const { rows: [{ parcel }] } = await other.query(`SELECT '"00340434161094015902"'::json AS parcel`)
console.log("what pg reads of another table's JSON:", parcel)

setNodePostgresTypeRawParser({ force: true })
const raw = await read('in PostgreSQL, with the raw parser', store)

process.exit(kept && changed && parcel === 340434161094015902n && raw ? 0 : 1)
EOF
timeout 50 node finding.mjs
