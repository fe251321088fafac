#!/usr/bin/env bash
# Expected: as in S3, a listing is sorted by key, and "start-after" omits all keys up to its value. A range has status
#   206. A PUT whose "If-None-Match" or "If-Match" is false fails with status 412, or 501 if conditions aren't
#   supported.
# Actual: keys are listed in the order in which they were written, and a listing after a missing key has all keys. A
#   range has status 200, which means the whole object. Conditional writes overwrite the object.
# Versions: rclone 1.73.3, serve s3
# Workaround: list by prefix, and filter and sort the keys yourself. Use the header Content-Range instead of the status.
#   Never write a key twice.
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

[ "$all" = 'd a b' ] && [ "$after_d" = 'a b' ] && [ "$after_c" = "$all" ] || exit 1

put digits 0123456789 > /dev/null
answer=$(curl --silent --range 2-4 --write-out ' with status %{http_code}' "$bucket/digits")
echo "the bytes 2 to 4 of 0123456789: $answer"

[ "$answer" = '234 with status 200' ] || exit 1

put lock first > /dev/null
absent="$(put lock second -H 'if-none-match: *'), $(curl --silent "$bucket/lock")"
echo "only if it is absent: $absent"
unchanged="$(put lock third -H 'if-match: "00000000000000000000000000000000"'), $(curl --silent "$bucket/lock")"
echo "only if it has another ETag: $unchanged"

[ "$absent" = '200, second' ] && [ "$unchanged" = '200, third' ] || exit 1
