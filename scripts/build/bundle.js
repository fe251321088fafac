// Bundles the command line and the library (docs/decisions/0042-the-package-is-bundled.md) from what the compiler wrote
// to dist/src/: as modules into dist/src/bin/, the library for `require` into dist/src/commonjs/, and what runs in
// browsers into dist/src/web/.
//
//   node scripts/build/bundle.js [--if-changed]
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { writeBom } from './bundled.js'
import { LIBZSTD, libzstdVersion } from './libzstd.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
// as deep as any module of ours: what finds its files from its own place finds them from here, too
const output = join(root, 'dist/src/bin')
const commonJsOutput = join(root, 'dist/src/commonjs')
const webOutput = join(root, 'dist/src/web')
const consolePage = join(root, 'src/console-page')
const runbookFile = join(root, 'docs/operations/runbooks.md')
const entry = join(output, 'catenary.js')
/** The package's entry points, as package.json names them. */
const LIBRARY = {
  index: 'dist/src/api/index.js',
  client: 'dist/src/api/client-over-libp2p.js',
  node: 'dist/src/api/node/index.js',
  chain: 'dist/src/api/chain.js',
  tlog: 'dist/src/features/publish/index.js',
  backup: 'dist/src/features/backup/index.js',
  archive: 'dist/src/features/backup/offline/index.js'
}
/** modules that the console never runs */
const LEFT_OUT_OF_CONSOLE = [
  'dist/src/base/open-telemetry-tracer.js',
  'dist/src/client/admin/key-erasure.js',
  'dist/src/client/admin/node-removal.js',
  'dist/src/client/admin/recover.js',
  'dist/src/client/admin/requests-of-erasure.js',
  'dist/src/client/admin/uncovered-keys.js',
  'dist/src/client/authors/author-check.js',
  'dist/src/client/create-partitions.js',
  'dist/src/protocols/recover/recover.pb.js',
  'dist/src/protocols/append/dialer.js',
  'dist/src/client/write/append-queue.js',
  'dist/src/features/groups/client/dead-letters.js',
  'dist/src/features/groups/client/group-membership.js',
  'dist/src/features/groups/client/member.js',
  'dist/src/features/transactions/client/transactions.js',
  'dist/src/features/http-api/client/link-path.js',
  'dist/src/features/pipelines/client/pipeline.js',
  'dist/src/features/tables/client/table.js',
  'dist/src/features/groups/client/member-pool.js',
  'dist/src/features/tables/client/compaction.js',
  'dist/src/features/groups/client/call-handler.js',
  'dist/src/features/groups/client/delivery.js',
  'dist/src/features/pipelines/client/find-copies.js',
  'dist/src/features/pipelines/client/copied-data.js',
  'dist/src/client/write/writer.js',
  'dist/src/client/write/sequence-writer.js',
  'dist/src/client/write/shared-writer.js',
  'dist/src/client/partitions/partitioned-writer.js'
]
/** packages that load files from their own folders */
const WITH_ADDONS = ['classic-level', 'lz4-napi', 'mmap-io']
/** a process that was started from parts before may still load some of them */
const KEPT_MS = 24 * 60 * 60 * 1000
/** What takes long to load, and is as good as something smaller here. */
const LIGHTER = {
  name: 'lighter',
  setup (build) {
    // half a megabyte of numbers by which the DHT looks into the far corners of a network of millions; browsers have a
    // quarter of them
    build.onResolve({ filter: /\/generated-prefix-list\.js$/ }, ({ resolveDir }) => ({
      path: join(resolveDir, 'generated-prefix-list-browser.js')
    }))
  }
}

const COMMON = {
  absWorkingDir: root,
  write: false,
  bundle: true,
  platform: 'node',
  target: 'node26',
  external: WITH_ADDONS,
  logLevel: 'warning'
}

if (!process.argv.includes('--if-changed') || !isUpToDate()) {
  await bundle()
}

function isUpToDate () {
  const page = readdirSync(consolePage, { recursive: true }).map(name => join(consolePage, name))
  const changed = Math.max(
    ...[
      ...['dist/.tsbuildinfo', 'package-lock.json', 'scripts/build/bundle.js'].map(path => join(root, path)).filter(
        existsSync
      ),
      ...page,
      runbookFile
    ].map(path => statSync(path).mtimeMs)
  )

  return existsSync(entry) && changed < statSync(entry).mtimeMs
}

async function bundle () {
  const { metafile, outputFiles } = await build({
    ...COMMON,
    entryPoints: { catenary: 'dist/src/cli/main.js', ...LIBRARY },
    outdir: output,
    chunkNames: 'part-[hash]',
    splitting: true,
    format: 'esm',
    plugins: [LIGHTER],
    metafile: true,
    // packages in CommonJS call require(); a program that bundles this file as CommonJS has no `import.meta.url`
    banner: {
      js:
        "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url ?? __filename);"
    }
  })
  const files = new Map(outputFiles.map(({ path, contents }) => [basename(path), contents]))
  const all = merged([metafile, await writeConsole(), await writeWeb()])
  files.set('LICENSES.txt', licensesOf(Object.keys(all.inputs)))
  files.set('help.txt', await help())

  mkdirSync(output, { recursive: true })
  readdirSync(output).map(name => join(output, name)).filter(path => statSync(path).mtimeMs < Date.now() - KEPT_MS)
    .forEach(path => {
      rmSync(path)
    })
  files.forEach((contents, name) => {
    writeFileSync(name === basename(entry) ? `${entry}.new` : join(output, name), contents)
  })
  await Promise.all([writeCommonJs(), writeBom(root, all)])
  // npx sets this mode only when it runs the command for the first time
  chmodSync(`${entry}.new`, 0o755)
  // the entry point is replaced last, and atomically, because a process may be starting
  renameSync(`${entry}.new`, entry)
}

/**
 * The library for `require`, with the same declarations as for `import`: TypeScript takes them for CommonJS in a folder
 * that is marked as such.
 */
async function writeCommonJs () {
  const { outputFiles: [library] } = await build({
    ...COMMON,
    // made of the modules' bundle, which saves finding 900 files again. One file, so that a class is the same whichever
    // entry point it comes from; an entry point is evaluated when it is first required
    stdin: {
      contents: Object.keys(LIBRARY).map(name => `exports.${name} = () => require('./${name}.js')`).join('\n'),
      resolveDir: output
    },
    outfile: join(commonJsOutput, 'library.js'),
    format: 'cjs',
    banner: { js: "const moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
    define: { 'import.meta.url': 'moduleUrl' }
  })

  rmSync(commonJsOutput, { recursive: true, force: true })
  mkdirSync(commonJsOutput, { recursive: true })
  writeFileSync(join(commonJsOutput, 'package.json'), '{ "type": "commonjs" }\n')
  writeFileSync(join(commonJsOutput, 'library.js'), library.contents)
  const written = new Set()
  for (const [name, path] of Object.entries(LIBRARY)) {
    const declarations = path.replace('dist/src/', '').replace(/js$/, 'd.ts')
    writeFileSync(join(commonJsOutput, `${name}.js`), `module.exports = require('./library.js').${name}()\n`)
    writeFileSync(
      join(commonJsOutput, `${name}.d.ts`),
      `export * from './types/${declarations.replace(/d\.ts$/, 'js')}'\n`
    )
    copyDeclarations(declarations, written)
  }
}

/**
 * What browsers can use of the library, without anything of Node.js: `browser` in package.json names what takes the
 * place of some modules. Returns esbuild's metafile.
 */
async function writeWeb () {
  const { metafile } = await build({
    ...COMMON,
    entryPoints: { client: LIBRARY.client, chain: LIBRARY.chain, archive: LIBRARY.archive },
    outdir: webOutput,
    format: 'esm',
    platform: 'browser',
    target: 'es2023',
    metafile: true,
    write: true
  })

  return metafile
}

/**
 * The console: its page and its worker, from their sources, with the modules that the compiler wrote. Returns
 * esbuild's metafile.
 */
async function writeConsole () {
  const output = join(webOutput, 'console')
  rmSync(output, { recursive: true, force: true })
  const { metafile } = await build({
    ...COMMON,
    entryPoints: {
      page: join(consolePage, 'view/page.tsx'),
      worker: join(consolePage, 'worker/worker.ts'),
      client: join(consolePage, 'client.ts')
    },
    outdir: output,
    format: 'esm',
    platform: 'browser',
    target: 'es2023',
    splitting: true,
    chunkNames: 'part-[hash]',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    minify: true,
    metafile: true,
    write: true,
    alias: { '@noble/curves/secp256k1.js': join(consolePage, 'worker/no-secp256k1.ts') },
    define: { RUNBOOKS: JSON.stringify(JSON.stringify(runbooks())) },
    plugins: [{
      name: 'compiled',
      setup (build) {
        build.onResolve(
          {
            filter: new RegExp(`/(${LEFT_OUT_OF_CONSOLE.map(path => basename(path, '.js')).join('|')})\\.js$`)
          },
          ({ path, resolveDir }) =>
            LEFT_OUT_OF_CONSOLE.includes(withSlashes(relative(root, join(resolveDir, path))))
              ? { path: join(consolePage, 'worker/left-out.ts') }
              : undefined
        )
        // package.json names what replaces these modules in browsers by what the compiler wrote
        build.onResolve({ filter: /^\.\.\// }, ({ path, resolveDir }) => {
          const module = relative(join(root, 'src'), join(resolveDir, path))
          return module.startsWith('..') || module.startsWith('console-page')
            ? undefined
            : build.resolve(`./${withSlashes(module)}`, {
              kind: 'import-statement',
              resolveDir: join(root, 'dist/src')
            })
        })
      }
    }]
  })
  for (const name of ['index.html', 'style.css', 'icon.svg']) {
    copyFileSync(join(consolePage, name), join(output, name))
  }

  return metafile
}

function merged (metafiles) {
  return {
    inputs: Object.assign({}, ...metafiles.map(({ inputs }) => inputs)),
    outputs: Object.assign({}, ...metafiles.map(({ outputs }) => outputs))
  }
}

/** Returns the output of `catenary --help`, which would otherwise have to load every command. */
async function help () {
  const { parse } = await import(pathToFileURL(join(root, 'dist/src/cli/parse.js')).href)

  return `${(await parse(['--help'])).help}\n`
}

function withSlashes (path) {
  return path.split(sep).join('/')
}

/** What to do about each alert, by its name: the console shows it next to the problem. */
function runbooks () {
  const sections = readFileSync(runbookFile, 'utf8').split(/^#+ /m).map(section => section.split(/\n\n([^]*)/))

  return Object.fromEntries(
    sections.filter(([name]) => name.startsWith('Catenary')).map(([name, text]) => [name, text.trim()])
  )
}

/**
 * Copies a file of declarations, and those that it refers to. Types of other packages are imported as modules, which
 * they are.
 */
function copyDeclarations (path, written) {
  if (written.has(path)) {
    return
  }
  written.add(path)
  const text = readFileSync(join(root, 'dist/src', path), 'utf8').replace(/^\/\/# sourceMappingURL.*$/m, '')
  const target = join(commonJsOutput, 'types', path)
  mkdirSync(dirname(target), { recursive: true })
  writeFileSync(
    target,
    text.replace(/^((?:import|export) type .* from '[^'.][^']*');$/gm, "$1 with { 'resolution-mode': 'import' };")
  )
  for (const [, other] of text.matchAll(/(?:from |import\()['"](\.[^'"]*)\.js['"]/g)) {
    copyDeclarations(join(dirname(path), `${other}.d.ts`), written)
  }
}

/** Whose code is in there, and on which terms: most licenses ask for that. */
function licensesOf (inputs) {
  const folders = new Set(
    inputs.flatMap(input => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(withSlashes(input)) ?? [])
  )

  const inAddon = `libzstd ${libzstdVersion()}, BSD-3-Clause\n\n${
    readFileSync(join(LIBZSTD, 'LICENSE'), 'utf8').trim()
  }\n`

  return [...folders].sort().map(folder => {
    const { name, version, license } = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
    const texts = readdirSync(join(root, folder)).filter(file => /^(licen[cs]e|notice|copying)/i.test(file)).sort().map(
      file => readFileSync(join(root, folder, file), 'utf8').trim()
    )
    if (texts.length === 0 && !license.includes('Apache-2.0')) {
      throw new Error(`${folder} comes without the text of its license, ${license}: it can't be bundled`)
    }

    return `${name} ${version}, ${license}\n\n${
      texts.length === 0 ? 'Apache License, Version 2.0: see LICENSE-APACHE' : texts.join('\n\n')
    }\n`
  }).concat(inAddon).join(`\n${'-'.repeat(120)}\n\n`)
}
