// What the checks of the package share: packing it, fetching runtimes from npm, and running programs.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packedIn } from '../build/packed.js'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/** Packs this checkout into a folder. Returns the tarball's path and its files. */
export async function pack (folder) {
  const { filename, files } = packedIn(
    (await run('npm', ['pack', '--pack-destination', folder, '--json'], root)).stdout
  )

  return { tarball: join(folder, filename), files }
}

/** Installs a package below a folder without running its scripts, even one for another machine. Returns its path. */
export async function fetched (folder, name, version) {
  const home = join(folder, `${name.replace('/', '-')}-${version}`)
  await mkdir(home)
  await writeFile(join(home, 'package.json'), '{}')
  await run('npm', ['install', '--force', '--ignore-scripts', '--no-audit', '--no-fund', `${name}@${version}`], home)

  return join(home, 'node_modules', name)
}

/** Creates a folder in which the compiled tests run with the addons of an installed package. */
export async function prepareTests (folder, installed) {
  for (const path of ['package.json', 'dist', 'docs', 'scripts', 'src', 'test']) {
    await cp(join(root, path), join(folder, path), { recursive: true })
  }
  await cp(join(installed, 'prebuilds'), join(folder, 'prebuilds'), { recursive: true })
  await symlink(join(root, 'node_modules'), join(folder, 'node_modules'))
}

/** Returns the arguments for Node.js that run these tests in such a folder, and print the results as JSON. */
export function mochaArguments (...rest) {
  const options = '--no-config --timeout 60000 --reporter json'.split(' ')

  return [join(root, 'node_modules/mocha/bin/mocha.js'), ...options, ...rest]
}

/** Returns the counts of tests in what Mocha has printed. */
export function testCountsIn (printed) {
  return JSON.parse(printed.slice(printed.indexOf('{\n'))).stats
}

/** This process's environment, without the variables that npm has set for this checkout. */
export function environment () {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) =>
      !/^npm_(?!config_)/.test(name) &&
      !/^npm_config_(local_prefix|global_prefix|prefix|user_agent|node_gyp|npm_version)$/.test(name) && name !== 'CC'
    )
  )
}

/** Returns what the command has printed, as `stdout` and `stderr`. @throws with all of it, if the command failed */
export async function run (command, args, cwd, env = environment()) {
  const child = spawn(command, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  const printed = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr']) {
    child[name].setEncoding('utf8').on('data', text => {
      printed[name] += text
    })
  }
  const [status, signal] = await once(child, 'close')
  if (status !== 0) {
    throw new Error(`${command} ${args.join(' ')} ended with ${status ?? signal}\n${printed.stdout}${printed.stderr}`)
  }

  return printed
}
