// Loads the addon that was built with sanitizers in place of the regular one.
const Module = require('node:module')

const load = Module._extensions['.node']
Module._extensions['.node'] = (module, file) =>
  load(module, file.endsWith('catenary.node') ? process.env.CATENARY_SANITIZED : file)
