#!/usr/bin/env node
// Succeeds, so that the install script of zstd-napi neither downloads nor compiles anything.
