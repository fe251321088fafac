#!/usr/bin/env bash
# Expected: a listing is sorted by the bytes of its keys, and "start-after" omits all keys up to its value, whether or
#   not that is the key of an object.
# What comes: the keys are in the order in which they were written, so a listing after "d" has smaller keys. If no
#   object has the key, as after its deletion, the listing has all keys.
# With: rclone 1.73.3, serve s3
# What to do: list by prefix with continuation tokens, and filter and sort the keys yourself.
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
keys () { curl --silent "$bucket?list-type=2$1" | grep -o '<Key>[^<]*' | cut -c 6- | xargs || true; }

for key in d a b; do
  put "$key" text > /dev/null
  sleep 1
done
all=$(keys '')
echo "all keys: $all"
after_d=$(keys '&start-after=d')
echo "after d: $after_d"
after_c=$(keys '&start-after=c')
echo "after c: $after_c"

[ "$all" = 'd a b' ] && [ "$after_d" = 'a b' ] && [ "$after_c" = "$all" ]
