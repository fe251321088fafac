// Builds the documentation site in build/site, and fails if it has a dead link. Each file that a page links to becomes
// a page too, so the site needs no other server.
//
//   npm run site [-- --serve]
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const root = fileURLToPath(new URL('../..', import.meta.url))
const site = join(root, 'site')
const pages = join(site, 'pages')
const built = join(root, 'build/site')
const BASE = process.env.SITE_BASE ?? '/'
const FIRST_PAGES = ['README.md', 'docs/reference/commands.md', 'docs/reference/options.md']
const IMAGE = /\.(?:svg|webp|png)$/
/** a fenced block, which is left alone, or the relative target of a link, without its anchor */
const FENCE_OR_TARGET = /^ *```[^]*?^ *```|(?<=\]\()(?![a-z]+:)([^)#\s]+)/gm
const LANGUAGES = { '.js': 'js', '.ts': 'ts', '.py': 'python', '.json': 'json' }

const isFolder = path => statSync(join(root, path)).isDirectory()
const vitepress = (...args) =>
  execFileSync(process.execPath, ['node_modules/vitepress/bin/vitepress.js', ...args], { cwd: site, stdio: 'inherit' })

/** Returns the path of a file's page. VitePress skips names that begin with a dot. */
function pageOf (path) {
  const visible = path.replace(/^\./, '')
  if (IMAGE.test(path)) {
    return visible
  }

  return path.endsWith('.md') ? visible.replace(/README\.md$/, 'index.md') : `${visible.replace(/\.(\w+)$/, '-$1')}.md`
}

function markdownOf (path) {
  if (isFolder(path)) {
    const names = execFileSync('git', ['ls-files'], { cwd: join(root, path), encoding: 'utf8' }).trim().split('\n')
    return `# ${path}\n\nThis folder of the repository has these files:\n\n${
      names.map(name => `- \`${name}\`\n`).join('')
    }`
  }
  const text = readFileSync(join(root, path), 'utf8')

  return path.endsWith('.md')
    ? text
    : `# ${path}\n\n~~~~${LANGUAGES[posix.extname(path)] ?? 'txt'}\n${text.trimEnd()}\n~~~~\n`
}

/** Writes the pages that can be reached from the first ones. */
function copyPages () {
  rmSync(pages, { recursive: true, force: true })
  const found = new Set(FIRST_PAGES)
  for (const path of found) {
    const page = pageOf(path)
    mkdirSync(dirname(join(pages, page)), { recursive: true })
    if (IMAGE.test(path)) {
      cpSync(join(root, path), join(pages, page))
      continue
    }
    const relink = (match, target) => {
      if (target == null) {
        return match
      }
      const linked = posix.join(posix.dirname(path), target).replace(/\/$/, '')
      found.add(linked)
      return `./${posix.relative(posix.dirname(page), pageOf(linked))}`
    }
    const markdown = markdownOf(path)
    writeFileSync(join(pages, page), path.endsWith('.md') ? markdown.replace(FENCE_OR_TARGET, relink) : markdown)
  }
}

/** Returns the site's links, each with its page and with whether its file and its anchor exist. */
function builtLinks () {
  const names = readdirSync(built, { recursive: true }).filter(name => name.endsWith('.html'))
  const texts = new Map(names.map(name => [posix.join(BASE, name), readFileSync(join(built, name), 'utf8')]))

  return [...texts].flatMap(([page, html]) =>
    [...html.matchAll(/<a [^>]*?href="(?![a-z]+:)([^"]+)"/g)].map(([, href]) => {
      const { pathname, hash } = new URL(href, `http://site${page}`)
      const target = texts.get(pathname.replace(/\/$/, '/index.html'))
      const hasAnchor = hash === '' || target?.includes(`id="${decodeURIComponent(hash.slice(1))}"`)
      return { page, href, isAlive: target != null && hasAnchor }
    })
  )
}

const { values: { serve } } = parseArgs({ options: { serve: { type: 'boolean' } } })
if (!existsSync(join(site, 'node_modules/vitepress'))) {
  execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: site, stdio: 'inherit' })
}
copyPages()
vitepress('build')

const links = builtLinks().filter(({ page }) => !page.endsWith('/404.html'))
const dead = links.filter(({ isAlive }) => !isAlive)
for (const { page, href } of dead) {
  process.stderr.write(`${page} has a dead link: ${href}\n`)
}
const count = new Set(links.map(({ page }) => page)).size
process.stdout.write(`build/site has ${count} pages with ${links.length} links, of which ${dead.length} are dead\n`)
if (dead.length > 0) {
  process.exit(1)
}
if (serve) {
  vitepress('preview')
}
