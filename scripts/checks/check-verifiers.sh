#!/usr/bin/env bash
# Runs the tests of published logs with other people's verifiers. They come from the Debian mirror that apt uses on this
# machine, and are unpacked into a temporary folder, so nothing is installed and root isn't needed.
set -euo pipefail
cd "$(dirname "$0")/../.."

# the first release with these packages
suite=trixie
packages=(litetlog sigsum-go)

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

fail() {
  echo "The check could not run: $1" >&2
  exit 2
}

command -v apt-get > /dev/null || fail 'the verifiers are Debian packages, and this machine has no apt-get'
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
[ -n "$mirror" ] || fail 'apt knows no Debian mirror. On Debian, run apt-get update first'

mkdir -p "$folder/lists/partial" "$folder/cache" "$folder/sources"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" > "$folder/sources.list"
apt=(
  apt-get -qq -o "Dir::Etc::SourceList=$folder/sources.list" -o "Dir::Etc::SourceParts=$folder/sources"
  -o "Dir::State::Lists=$folder/lists" -o "Dir::Cache=$folder/cache" -o "APT::Sandbox::User=$(id -un)"
)
(cd "$folder" && "${apt[@]}" update && "${apt[@]}" download "${packages[@]}") ||
  fail "could not download ${packages[*]} from Debian's archive"
for package in "$folder"/*.deb; do
  dpkg-deb --extract "$package" "$folder/root"
done

PATH="$folder/root/usr/bin:$PATH" npx mocha --reporter spec dist/test/end-to-end/outside-tools.test.js \
  dist/test/end-to-end/disaster.test.js
