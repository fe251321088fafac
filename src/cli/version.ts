import { PROTOCOLS } from '../api/protocol-ids.js'
import type { Output } from './output/terminal.js'

/** Prints what a bug report needs: the versions of Catenary, Node.js and the protocols. */
export async function showVersion (version: string, output: Output): Promise<void> {
  const { version: node, platform, arch } = process
  await output.result(
    { version, node, platform, arch, protocols: PROTOCOLS },
    [
      `catenary  ${version}`,
      `Node.js   ${node}, ${platform} ${arch}`,
      ...PROTOCOLS.map((protocol, index) => `${index === 0 ? 'protocols' : '         '} ${protocol}`)
    ].join('\n')
  )
}
