#!/usr/bin/env bash
# Expected: the answer to a request for a range has status 206. Status 200 means that the body is the whole object.
# What comes: only the range, with status 200. A client that cuts the range out of such an answer gets other bytes.
# With: rclone 1.73.3, serve s3
# What to do: go by the header Content-Range, and not by the status.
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

put digits 0123456789 > /dev/null
answer=$(curl --silent --range 2-4 --write-out ' with status %{http_code}' "$bucket/digits")
echo "the bytes 2 to 4 of 0123456789: $answer"

[ "$answer" = '234 with status 200' ]
