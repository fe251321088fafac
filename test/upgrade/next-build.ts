/**
 * A build with the next level, as a later release could be: a copy of the sources with a few lines added. It has the
 * setting `tag`, a seal reason for a change of that setting, a command that labels the cluster, and a field in the
 * appends of the producer `tagged`.
 */
import { execFile } from 'node:child_process'
import { cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { LEVEL_MAX } from '../../src/base/level.js'
import { VERSION } from '../../src/base/version.js'
import type * as Exports from './build.js'

export type Build = typeof Exports

const ROOT = join(import.meta.dirname, '../../..')
const COPIED = [
  'src',
  'scripts/build',
  'test/upgrade/build.ts',
  'docs/reference/openapi.json',
  'package.json',
  'tsconfig.json'
]
const LEVEL = LEVEL_MAX + 1

/** Each has a file, a pattern that must occur in it, and the replacement, in which `$&` is the match. */
const CHANGES: ReadonlyArray<readonly [string, string | RegExp, string]> = [
  ['package.json', `"version": "${VERSION}`, '$&-next'],
  ['src/base/level.ts', /(LEVEL_MAX: number =) \d+/, `$1 ${LEVEL}`],
  // with this variable, a process has the build of the release after that
  ['src/base/level.ts', /(LEVEL_MIN: number =) \d+/, `$1 Number(process.env.TEST_LEVEL_MIN ?? ${LEVEL_MAX})`],

  [
    'src/chain/pb/descriptor.proto',
    'message Settings {',
    `$& string tag = 100 [(omit_empty) = true, (level) = ${LEVEL}];`
  ],
  [
    'src/client/stream-settings.ts',
    'const DECLARATIONS = {',
    "$& tag: { validator: custom('a text', value => typeof value === 'string'), takes: { kind: 'text', word: 'text' } },"
  ],

  ['src/chain/seals/seal.ts', /(export enum SealReason \{[^}]*= \d+)/, '$1, tagged'],
  ['src/chain/seals/seal.ts', /(const LAST_REASONS.*)\]/, `$1, { level: ${LEVEL}, last: SealReason.tagged }]`],
  [
    'src/node/services/stream-changes.ts',
    /SealReason\.settings/g,
    "('tag' in change ? SealReason.tagged : SealReason.settings)"
  ],

  [
    'src/chain/pb/catalog.proto',
    'message Command {',
    `message Labeled { uint32 level = 1; string label = 2; }\n$& optional Labeled labeled = 1000 [(level) = ${LEVEL}];`
  ],
  ['src/cluster/state/level.ts', 'LevelRaised as', 'Labeled as'],
  ['src/cluster/state/level.ts', 'commands: {', '$& labeled: (part, { label }) => () => { part.label = label },'],
  ['src/cluster/state/level.ts', 'PbLevelRaised.encode', "part => $&({ label: '', ...part })"],
  ['src/cluster/state/level.ts', 'decode: bytes => ({', '$& ...PbLevelRaised.decode(bytes),'],
  [
    'src/client/admin/cluster.ts',
    'export class CoreCluster {',
    '$& async label (label) { await this.#catalog.command({ labeled: { level: 0, label } }) }'
  ],

  [
    'src/protocols/append/append.proto',
    'message AppendRequest {',
    `$& bool isTagged = 100 [(omit_empty) = true, (level) = ${LEVEL}];`
  ],
  [
    'src/protocols/append/codec.ts',
    'PbRequest.encode({',
    "$& isTagged: request.producerName === 'tagged' || undefined,"
  ],

  // an answer may have new fields at any level
  ['src/protocols/admin/admin.proto', 'message NodeStatus {', '$& string label = 100;'],
  ['src/node/services/node-status.ts', 'peerId: self,', "$& label: catalog.state.parts.get('level').label || 'none',"]
]

/** Builds it in an empty folder. Its command is `dist/src/bin/catenary.js` there. */
export async function buildNext (folder: string): Promise<Build> {
  await Promise.all([
    ...COPIED.map(async path => await cp(join(ROOT, path), join(folder, path), { recursive: true })),
    ...['node_modules', 'build'].map(async path => await symlink(join(ROOT, path), join(folder, path), 'junction'))
  ])
  for (const [path, pattern, replacement] of CHANGES) {
    const text = await readFile(join(folder, path), 'utf8')
    const changed = text.replace(pattern, replacement)
    if (changed === text) {
      throw new Error(`The next build can't be made: ${path} no longer has ${pattern}`)
    }
    await writeFile(join(folder, path), changed)
  }
  await promisify(execFile)(process.execPath, [join(folder, 'scripts/build/generate.js')])
  await build({
    absWorkingDir: folder,
    entryPoints: { catenary: 'src/cli/main.ts', build: 'test/upgrade/build.ts' },
    outdir: 'dist/src/bin',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    external: ['classic-level', 'lz4-napi', 'mmap-io'],
    banner: {
      js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);"
    },
    logLevel: 'error'
  })

  return await import(pathToFileURL(join(folder, 'dist/src/bin/build.js')).href) as Build
}
