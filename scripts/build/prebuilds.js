/** The machines for which a release contains the addon, as `<platform>-<arch>` of Node.js, with zig's name for each. */
export const PREBUILDS = {
  'linux-x64': 'x86_64-linux-gnu',
  'linux-arm64': 'aarch64-linux-gnu',
  'darwin-x64': 'x86_64-macos.11.0',
  'darwin-arm64': 'aarch64-macos.11.0',
  'win32-x64': 'x86_64-windows-gnu'
}

/** Returns the machines for which a package has no addon, given its files as `npm pack --json` lists them. */
export function missingPrebuilds (files) {
  return Object.keys(PREBUILDS).filter(name => !files.some(({ path }) => path === `prebuilds/${name}/catenary.node`))
}
