/** Builds the images without a registry. Only the base differs from a user's build: it is assembled from packages. */
import { cp, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram, succeeds } from './run-program.js'

export const ROOT = join(import.meta.dirname, '../../../..')
export const PAUSE_IMAGE = 'localhost/pause:1'
export const IMAGE = `catenary:${
  (JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as { version: string }).version
}`
export const IMAGE_ARCHIVES = ['pause.tar', 'catenary.tar'] as const

const BASE_IMAGE = 'localhost/node:26'
/** It has the same parts as the official image: Debian, the official build of Node.js, and npm. */
const BASE = `FROM scratch
COPY debian /
COPY node/node_modules/node/bin/node /usr/local/bin/node
COPY node/node_modules/npm /usr/local/lib/node_modules/npm
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
RUN useradd --uid 1000 --create-home node && ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
`
const PAUSE = `FROM scratch
COPY catatonit /pause
USER 65535
ENTRYPOINT ["/pause", "-P"]
`
const AUTHORITIES = '/etc/ssl/certs/ca-certificates.crt'

/** Writes {@link IMAGE_ARCHIVES} to a folder. */
export async function buildImages (cache: string, folder: string): Promise<void> {
  const buildah = [
    ...['unshare', '--mount', 'buildah', '--storage-driver', 'overlay'],
    ...['--root', join(cache, 'images'), '--runroot', join(folder, 'buildah')]
  ]
  const build = [...buildah, 'build', '--isolation', 'chroot']
  const context = join(folder, 'context')
  const archive = (at: 0 | 1, name: string): string => `docker-archive:${join(folder, IMAGE_ARCHIVES[at])}:${name}`
  const save = async (name: string, content: string): Promise<string> => {
    await writeFile(join(folder, name), content)
    return join(folder, name)
  }

  await mkdir(context)
  await cp(await runProgram(['sh', '-c', 'command -v catatonit']), join(context, 'catatonit'), { dereference: true })
  await runProgram([...build, '--file', await save('pause', PAUSE), '--tag', archive(0, PAUSE_IMAGE), context])
  if (!await succeeds([...buildah, 'inspect', '--type', 'image', BASE_IMAGE])) {
    await runProgram([...build, '--file', await save('base', BASE), '--tag', BASE_IMAGE, cache])
  }

  await pack(join(folder, 'checkout'), context)
  // During the build, npm uses this machine's registry and trusts its certificate authorities.
  const npmrc = await save(
    'npmrc',
    `registry=${await runProgram('npm config get registry')}\ncafile=/run/authorities.crt\n`
  )
  await runProgram([
    ...[...build, '--file', join(ROOT, 'deploy/Dockerfile'), '--from', BASE_IMAGE, '--tag', archive(1, IMAGE)],
    ...['--volume', `${AUTHORITIES}:/run/authorities.crt:ro`, '--volume', `${npmrc}:/root/.npmrc:ro`, context]
  ])
}

/** Packs a copy of the checkout, because `npm pack` deletes the build from which this check runs. */
async function pack (copy: string, destination: string): Promise<void> {
  const files = await runProgram('git ls-files --cached --others --exclude-standard', { cwd: ROOT })
  for (const file of files.split('\n').filter(name => existsSync(join(ROOT, name)))) {
    await cp(join(ROOT, file), join(copy, file))
  }
  await symlink(join(ROOT, 'node_modules'), join(copy, 'node_modules'))
  await runProgram(['npm', 'pack', '--pack-destination', destination], { cwd: copy })
  await rm(copy, { recursive: true })
}
