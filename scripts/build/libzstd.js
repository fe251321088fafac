// Compiles libzstd from its source in the package `zstd-napi`: the decoder, and the encoder for level 1. The objects
// are kept in build/libzstd/, once for each compiler and version.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BuildError, compileAll } from './compiler.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** has libzstd's license, and its source in lib/ */
export const LIBZSTD = join(root, 'node_modules/zstd-napi/deps/zstd')

/** the slowest to compile first */
const UNITS = [
  'compress/zstd_compress',
  'compress/zstd_fast',
  'decompress/zstd_decompress_block',
  'decompress/huf_decompress',
  'compress/huf_compress',
  'decompress/zstd_decompress',
  ...['fse_compress', 'hist', 'zstd_compress_literals', 'zstd_compress_sequences', 'zstd_compress_superblock'].map(
    name => `compress/${name}`
  ),
  'compress/zstd_ldm',
  'compress/zstd_preSplit',
  'decompress/zstd_ddict',
  ...['entropy_common', 'error_private', 'fse_decompress', 'xxhash', 'zstd_common'].map(name => `common/${name}`)
]
/** Node.js has its own libzstd since 22.15, and neither must call the other. */
const HIDDEN = ['ZSTDLIB_VISIBLE=', 'ZSTDERRORLIB_VISIBLE=', 'ZSTDLIB_STATIC_API='].map(name => `-D${name}`)
const LEFT_OUT = [
  ...['DFAST', 'GREEDY', 'LAZY', 'LAZY2', 'BTLAZY2', 'BTOPT', 'BTULTRA'].map(name =>
    `EXCLUDE_${name}_BLOCK_COMPRESSOR`
  ),
  'FORCE_DECOMPRESS_SEQUENCES_SHORT', // the other decoder is for data of more than 16 MiB
  'DISABLE_ASM',
  'STRIP_ERROR_STRINGS',
  'LEGACY_SUPPORT=0',
  'TRACE=0'
].map(name => `-DZSTD_${name}`)
const FLAGS = [
  '-O2',
  '-fPIC',
  '-fvisibility=hidden',
  '-ffunction-sections',
  '-U_FORTIFY_SOURCE',
  ...HIDDEN,
  ...LEFT_OUT
]

/** Returns libzstd's version. @throws {BuildError} if it isn't installed */
export function libzstdVersion () {
  if (!existsSync(LIBZSTD)) {
    throw new BuildError('zstd-napi is not installed')
  }
  const header = readFileSync(join(LIBZSTD, 'lib/zstd.h'), 'utf8')

  return ['MAJOR', 'MINOR', 'RELEASE'].map(part => new RegExp(`define ZSTD_VERSION_${part} +(\\d+)`).exec(header)[1])
    .join('.')
}

/** Returns the object files by this compiler, and the flags for code that calls them. @throws {BuildError} */
export async function libzstd (compiler) {
  const command = [...compiler, ...FLAGS]
  const key = createHash('sha256').update([process.platform, process.arch, ...command, ...UNITS].join(' ')).digest(
    'hex'
  )
  const folder = join(root, 'build/libzstd', `${libzstdVersion()}-${key.slice(0, 12)}`)
  if (!existsSync(folder)) {
    mkdirSync(join(folder, '..'), { recursive: true })
    const scratch = mkdtempSync(`${folder}-new-`)
    try {
      await compileAll(command, UNITS.map(unit => join(LIBZSTD, 'lib', `${unit}.c`)), scratch)
      if (!existsSync(folder)) {
        renameSync(scratch, folder)
      }
    } finally {
      rmSync(scratch, { recursive: true, force: true })
    }
  }

  return {
    objects: UNITS.map(unit => join(folder, `${basename(unit)}.o`)),
    flags: [`-I${join(LIBZSTD, 'lib')}`, ...HIDDEN]
  }
}
