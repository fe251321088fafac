import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { compile } from '../compiler.js'

/** within the package, so that the file finds `catenary` by its own name */
const DIST = fileURLToPath(new URL('../..', import.meta.url))

/** Options with these names may refuse undefined, because it would widen a selection or remove a check. */
const NOT_UNDEFINED = `admins authors recordsPerSecond bytesPerSecond catalog cluster dryRun expectTail from id ifAbsent
  ifHeight kafkaMechanisms kafkaRequireTls key last level limit map name nodes pattern peer prefix producer provisional
  quota readers receipt repeated requireSignatures rights diskSpaceBytes stream streams timestamp to token until writers
  ifNone tokens where find`

/** `CallOptions` and the like, by the declarations of an entry point. */
async function optionTypes (declarations: string): Promise<string[]> {
  const exported = await readFile(join(DIST, 'src', declarations), 'utf8')

  return [...exported.matchAll(/export type \{([^}]*)\}/g)].flatMap(([, names = '']) =>
    names.split(',').map(name => name.trim())
  ).filter(name => /(Options|Settings)$/.test(name))
}

describe('the types of options', () => {
  it('accept undefined for an omitted option, even if the compiler distinguishes the two', async () => {
    const types = {
      'catenary': [...await optionTypes('api/surface.d.ts'), 'ConnectOptions'],
      'catenary/node': await optionTypes('api/node/index.d.ts')
    }
    const folder = await mkdtemp(join(DIST, 'types-'))
    const lines = Object.entries(types).flatMap(([from, names], at) => [
      `import type * as from${at} from '${from}'`,
      ...names.map(name => `export const ${name} = (given: OrUndefined<from${at}.${name}>): from${at}.${name} => given`)
    ])
    try {
      await writeFile(
        join(folder, 'options.ts'),
        [
          `type Refused = ${NOT_UNDEFINED.split(/\s+/).map(name => `'${name}'`).join(' | ')}`,
          'type OrUndefined<T> = { [K in keyof T]: K extends Refused ? T[K] : {} extends Pick<T, K> ? T[K] | undefined : T[K] }',
          ...lines,
          '// @ts-expect-error',
          'export const mistaken: from0.AppendOptions = { expectTail: undefined }'
        ].join('\n')
      )

      expect(Object.values(types).flat()).to.include.members([
        'ReadOptions',
        'WriterOptions',
        'StreamSettings',
        'NodeOptions'
      ])
      expect(await compile(join(folder, 'options.ts'), '--exactOptionalPropertyTypes', '--noEmit')).to.equal('')
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
