#!/usr/bin/env bash
# Expected: the maintained fork of mmap-io compiles with the current Node.js, because its source needs no change.
# Actual: its binding.gyp asks for C++17, which the headers of Node.js reject: "C++20 or later required".
# Versions: @riaskov/mmap-io 1.4.3, Node.js 26. It needs a C++ compiler
# Workaround: install it with CXXFLAGS=-std=c++20, which comes later on the compiler's command line.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "allowScripts": { "@riaskov/mmap-io": true } }' > package.json
npm install --no-audit --no-fund --loglevel=error --ignore-scripts @riaskov/mmap-io@1.4.3 > /dev/null
node --version

if CXXFLAGS='' npm rebuild > plain.log 2>&1; then
  echo 'it compiles as it is'
  exit 1
fi
grep -m 1 -o 'C++20 or later required' plain.log

CXXFLAGS=-std=c++20 npm rebuild > /dev/null
node -e "
  const mmap = require('@riaskov/mmap-io')
  const fd = require('node:fs').openSync('package.json', 'r')
  console.log('with -std=c++20, a map reads:', mmap.map(16, mmap.PROT_READ, mmap.MAP_SHARED, fd, 0).toString())
"
