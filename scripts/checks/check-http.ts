/**
 * Checks the HTTP API with other people's programs.
 *
 *   npm run check -- http conformance    the test suite of the Durable Streams protocol
 *   npm run check -- http programs       the AI SDK, TanStack AI, StreamDB and Yjs, through their own transports
 *   npm run check -- http clients        four clients behind nginx, while nodes are killed; needs Chromium and pip
 *   npm run check -- http openapi        a client that is generated from the OpenAPI description; needs pip
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkClients } from './http/clients.js'
import { checkConformance } from './http/conformance.js'
import { checkGeneratedClient } from './http/generated-client.js'
import { checkPublishedPrograms } from './http/published-programs.js'

const PARTS: Readonly<Record<string, (folder: string) => Promise<void>>> = {
  conformance: checkConformance,
  programs: checkPublishedPrograms,
  clients: checkClients,
  openapi: checkGeneratedClient
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
if (!names.every(name => name in PARTS)) {
  console.error(`Name some parts, or none for all: npm run check -- http ${Object.keys(PARTS).join('|')}`)
  process.exit(2)
}
for (const name of names) {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-http-'))
  try {
    await PARTS[name]!(folder)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
