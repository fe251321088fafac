// Lists the packages that are bundled, and looks up their security advisories. `npm audit` of a project that uses
// Catenary doesn't see these packages, because they aren't installed there.
import { execFile, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { libzstdVersion } from './libzstd.js'

/** The CycloneDX file in the package. */
const BOM = 'dist/src/bin/bom.cdx.json'
const METAFILE = 'dist/bundles.meta.json'

/** Writes the CycloneDX file: the packages of which esbuild's metafile has any code, and the addon's libzstd. */
export async function writeBom (root, metafile) {
  const plugin = createRequire(import.meta.url).resolve('@cyclonedx/cyclonedx-esbuild')
  // the plugin describes one build, whereas its command accepts the merged metafile of all of them
  const command = join(plugin, '../../bin/cyclonedx-esbuild-cli.js')
  const options = ['--output-reproducible', '--no-validate', '--mc-type', 'library', '--output-file', BOM]

  writeFileSync(join(root, METAFILE), JSON.stringify(metafile))
  await promisify(execFile)(process.execPath, [command, ...options, METAFILE], { cwd: root })

  const bom = JSON.parse(readFileSync(join(root, BOM), 'utf8'))
  const version = libzstdVersion()
  const purl = `pkg:github/facebook/zstd@v${version}`
  bom.components.push({
    type: 'library',
    name: 'libzstd',
    version,
    'bom-ref': purl,
    licenses: [{ license: { id: 'BSD-3-Clause' } }],
    cpe: `cpe:2.3:a:facebook:zstandard:${version}:*:*:*:*:*:*:*`,
    purl
  })
  bom.dependencies.find(({ ref }) => ref === bom.metadata.component['bom-ref']).dependsOn.push(purl)
  bom.dependencies.push({ ref: purl })
  writeFileSync(join(root, BOM), JSON.stringify(bom, undefined, 2))
}

/**
 * Returns a line for each advisory that affects a bundled version of a package. Advisories for other development
 * dependencies are ignored.
 *
 * @throws if the registry doesn't answer the audit
 */
export function bundledAdvisories (root) {
  const { stdout } = spawnSync('npm', ['audit', '--include=dev', '--json'], { cwd: root, encoding: 'utf8' })
  const { vulnerabilities, message } = JSON.parse(stdout)
  if (vulnerabilities == null) {
    throw new Error(`npm audit could not check the bundled packages: ${message}`)
  }
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  const bundled = new Set(packagesOf(JSON.parse(readFileSync(join(root, BOM), 'utf8'))))

  return Object.values(vulnerabilities).flatMap(({ name, nodes, via }) => {
    const affected = new Set(nodes.map(folder => `${name}@${packages[folder].version}`))
    // the other entries are the names of dependencies, which have advisories of their own
    const advisories = via.filter(cause => typeof cause === 'object')

    return [...affected].filter(id => bundled.has(id)).flatMap(id =>
      advisories.map(({ title, url }) => `${id}: ${title} (${url})`)
    )
  })
}

function packagesOf ({ components = [] }) {
  return components.map(({ group, name, version }) => `${group == null ? '' : `${group}/`}${name}@${version}`)
}
