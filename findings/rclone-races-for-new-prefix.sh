#!/usr/bin/env bash
# Expected: as in S3, which has no folders, concurrent uploads of different keys don't affect each other.
# Actual: concurrent uploads below a prefix that has no object yet sometimes fail with status 500 (InternalError). It
#   doesn't happen once the prefix has an object. One run saw 14 failures in 8,000 uploads, and none in 8,000.
# Versions: rclone 1.73.3, serve s3
# Workaround: repeat an upload that has failed with status 500, or write the first object of a prefix alone.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'It needs micromamba'; exit 2; }
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || { kill -9 "$server"; wait "$server" || true; } 2> /dev/null; rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet --prefix "$folder/env" --channel conda-forge rclone=1.73.3 > /dev/null
env/bin/rclone version | sed -n 1p

port=$(node -e "const free = net.createServer().listen(0, '127.0.0.1', () => {
  console.log(String(free.address().port))
  free.close()
})")
mkdir -p data/logs
HOME=$folder env/bin/rclone serve s3 data --addr "127.0.0.1:$port" --config '' 2> /dev/null &
server=$!
export BUCKET=http://127.0.0.1:$port/logs
curl --silent --fail --retry 30 --retry-delay 1 --retry-connrefused --output /dev/null "$BUCKET"

node --input-type=module <<'END'
const ROUNDS = 1000
const CONCURRENT = 8

async function put (key) {
  const response = await fetch(`${process.env.BUCKET}/${key}`, { method: 'PUT', body: 'text' })
  await response.arrayBuffer()
  return response.status
}

async function failuresBelow (prefix) {
  const statuses = await Promise.all(Array.from({ length: CONCURRENT }, (_, index) => put(`${prefix}/${index}`)))
  return statuses.filter(status => status === 500).length
}

let belowNew = 0
let belowExisting = 0
for (let round = 0; round < ROUNDS; round++) {
  belowNew += await failuresBelow(`new-${round}/a/b`)
  await put(`existing-${round}/a/b/first`)
  belowExisting += await failuresBelow(`existing-${round}/a/b`)
}
console.log(`status 500 below a new prefix: ${belowNew} of ${ROUNDS * CONCURRENT}`)
console.log(`status 500 below an existing prefix: ${belowExisting} of ${ROUNDS * CONCURRENT}`)
process.exitCode = belowNew > 0 && belowExisting === 0 ? 0 : 1
END
