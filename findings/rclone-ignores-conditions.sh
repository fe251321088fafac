#!/usr/bin/env bash
# Expected: a PUT with "If-None-Match: *" fails with status 412 if the object exists, and so does one whose "If-Match"
#   names another ETag. A server that lacks conditional writes answers with status 501.
# What comes: both succeed and overwrite the object, so two writers can each believe that they hold a lock.
# With: rclone 1.73.3, serve s3
# What to do: never write a key twice, or test the server before you rely on a condition.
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
bucket=http://127.0.0.1:$port/logs
curl --silent --fail --retry 30 --retry-delay 1 --retry-connrefused --output /dev/null "$bucket"
# Prints the status.
put () {
  curl --silent --output /dev/null --write-out '%{http_code}' -X PUT -H 'content-type: text/plain' \
    --data-binary "$2" "${@:3}" "$bucket/$1"
}

put lock first > /dev/null
absent="$(put lock second -H 'if-none-match: *'), $(curl --silent "$bucket/lock")"
echo "only if it is absent: $absent"
unchanged="$(put lock third -H 'if-match: "00000000000000000000000000000000"'), $(curl --silent "$bucket/lock")"
echo "only if it has another ETag: $unchanged"

[ "$absent" = '200, second' ] && [ "$unchanged" = '200, third' ]
