#!/usr/bin/env bash
# Expected: as in S3, a listing is sorted by key, and "start-after" returns all greater keys. A PUT into a bucket that
#   doesn't exist fails with NoSuchBucket.
# Actual: keys are sorted by folder, so "a/1" comes before "a.1". A listing after "a.1" lacks "a/1", and one after "b"
#   lacks "b/1". With keys that may create buckets, a PUT creates the bucket, so a mistyped name goes unnoticed.
# Versions: SeaweedFS 4.18
# Workaround: list by prefix, and filter and sort the keys yourself. List the bucket before the first write.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'It needs micromamba'; exit 2; }
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || { kill -9 "$server"; wait "$server" || true; } 2> /dev/null; rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet --prefix "$folder/env" --channel conda-forge seaweedfs=4.18 > /dev/null
env/bin/weed version 2> /dev/null | grep ^version

read -ra ports < <(node -e "const free = Array.from({ length: 8 }, () => net.createServer().listen(0, '127.0.0.1'))
Promise.all(free.map(server => events.once(server, 'listening'))).then(() => {
  console.log(free.map(server => server.address().port).join(' '))
  free.forEach(server => server.close())
})")
mkdir data
cat > s3.json <<'EOS'
{ "identities": [{ "name": "owner", "credentials": [{ "accessKey": "owner", "secretKey": "example" }],
  "actions": ["Admin", "Read", "Write", "List"] }] }
EOS
HOME=$folder env/bin/weed server -dir=data -ip=127.0.0.1 -ip.bind=127.0.0.1 -s3 -s3.config=s3.json -s3.port.iceberg=0 \
  -master.peers=none -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=50 -volume.minFreeSpace=0 \
  -filer.localSocket=filer.sock -s3.localSocket=s3.sock -s3.port="${ports[0]}" -s3.port.grpc="${ports[1]}" \
  -master.port="${ports[2]}" -master.port.grpc="${ports[3]}" -volume.port="${ports[4]}" \
  -volume.port.grpc="${ports[5]}" -filer.port="${ports[6]}" -filer.port.grpc="${ports[7]}" 2> /dev/null &
server=$!
s3 () {
  curl --silent --aws-sigv4 aws:amz:us-east-1:s3 --user owner:example -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
    -H 'content-type: text/plain' "${@:2}" "http://127.0.0.1:${ports[0]}/$1"
}
s3 logs -X PUT --fail --retry 90 --retry-delay 1 --retry-all-errors --output /dev/null
keys () { s3 "logs?list-type=2$1" | grep -o '<Key>[^<]*' | cut -c 6- | xargs || true; }

for key in a.1 a/1 b/1 c; do
  s3 "logs/$key" -X PUT --data-binary text --fail --retry 30 --retry-delay 1
done
all=$(keys '')
echo "all keys: $all"
after_a=$(keys '&start-after=a.1')
echo "after a.1: $after_a"
after_b=$(keys '&start-after=b')
echo "after b: $after_b"

[ "$all" = 'a/1 a.1 b/1 c' ] && [ "$after_a" = 'b/1 c' ] && [ "$after_b" = c ] || exit 1

status () { s3 "$@" --output /dev/null --write-out '%{http_code}'; }

before=$(status 'lgos?list-type=2')
written=$(status lgos/first -X PUT --data-binary text)
after=$(status 'lgos?list-type=2')
echo "a listing of the mistyped bucket: $before, a write to it: $written, another listing: $after"

[ "$before $written $after" = '404 200 200' ] || exit 1
