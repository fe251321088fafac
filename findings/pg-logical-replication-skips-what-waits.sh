#!/usr/bin/env bash
# Expected: a service with flow control gets all changes, even if its connection breaks and it subscribes again, as the
#   README shows. PostgreSQL resends what wasn't confirmed.
# Actual: the changes that were waiting for the handler are skipped. They are dropped with the connection, and the
#   service asks PostgreSQL to continue after the last one that it had received.
# Versions: pg-logical-replication 2.5.0, pg 8.23.1, PostgreSQL 15
# Workaround: call subscribe(plugin, slot, '0/0'), which continues after the last confirmed change. A change that was
#   being handled is repeated.
set -euo pipefail
for bin in /usr/lib/postgresql/*/bin; do :; done
[ -x "$bin/initdb" ] || { echo 'It needs PostgreSQL: apt-get install postgresql'; exit 2; }
folder=$(mktemp -d)
# PostgreSQL doesn't run as root
as() { if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$@"; else "$@"; fi; }
trap 'as "$bin/pg_ctl" -D "$folder/data" -m immediate stop > /dev/null 2>&1 || true; rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error pg-logical-replication@2.5.0 pg@8.23.1 > /dev/null
npm ls --depth=0 | tail -n +2

mkdir data
[ "$(id -u)" != 0 ] || { chmod 755 . && chown postgres data; }
as "$bin/initdb" -D "$folder/data" -U finding -A trust --no-sync > /dev/null
as "$bin/pg_ctl" -D "$folder/data" -l "$folder/data/log" -w \
  -o "-c listen_addresses= -c unix_socket_directories=$folder/data -c wal_level=logical" start > /dev/null

cat > finding.mjs <<'EOF'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { LogicalReplicationService, PgoutputPlugin } from 'pg-logical-replication'

const config = { host: `${process.cwd()}/data`, user: 'finding', database: 'postgres' }
const db = new pg.Client(config)
await db.connect()
await db.query('CREATE TABLE news (day text)')
await db.query('CREATE PUBLICATION news FOR TABLE news')
const follow = async (slot, ...from) => {
  await db.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [slot])
  const days = []
  const service = new LogicalReplicationService(config, { flowControl: { enabled: true } })
  service.on('error', ({ message }) => { console.log(`${slot}: ${message}`) })
  service.on('data', async (_lsn, message) => {
    await sleep(200)
    if (message.tag === 'insert') {
      days.push(message.new.day)
    }
  })
  const plugin = new PgoutputPlugin({ protoVersion: 1, publicationNames: ['news'] })
  const subscribe = () => {
    service.subscribe(plugin, slot, ...from).catch(() => {}).then(() => { setTimeout(subscribe, 100) })
  }
  return { days, subscribe }
}
const followers = [await follow('as_shown'), await follow('from_confirmed', '0/0')]
for (const day of ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday']) {
  await db.query('INSERT INTO news VALUES ($1)', [day])
}
followers.forEach(({ subscribe }) => { subscribe() })
while (followers.some(({ days }) => days.length < 2)) {
  await sleep(20)
}
await db.query('SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots')
await sleep(6000)
await db.query("INSERT INTO news VALUES ('Saturday')")
await sleep(3000)
const [asShown, fromConfirmed] = followers.map(({ days }) => days)
console.log('as the README shows:', asShown)
console.log('from what was confirmed:', fromConfirmed)

const lost = !asShown.includes('Thursday') && !asShown.includes('Friday') && asShown.includes('Saturday')
process.exit(lost && new Set(fromConfirmed).size === 6 ? 0 : 1)
EOF
timeout 50 node finding.mjs
