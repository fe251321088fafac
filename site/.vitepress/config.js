// The settings of the documentation site. `npm run site` copies the pages to ../pages, and then builds them.
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

const pages = new URL('../pages/', import.meta.url)
/** the pages that a search finds: those for users and operators */
const SEARCHED =
  /^(?:index|docs\/(?:learn\/|reference\/|operations\/|internals\/(?=invariants|limits))?(?!architecture)[a-z-]+(?<!-json))\.md$/

/**
 * Returns the form in which a word is indexed and searched, so that "erase", "erased" and "erasure" find each other.
 * VitePress sends this function's text to the browser, so it can't use other declarations.
 */
function processTerm (word) {
  const common = /^(?:an?|the|i|my|is|are|do|does|how|what|can|to|of|in|on|for|if|it|and|or|with|from|when|why|which)$/
  const lower = word.toLowerCase()

  return common.test(lower) ? null : lower.replace(/(?<=...)(?:ures?|ings?|als?|ions?|ies|ed|es|e|s|y)$/, '')
}

/** Returns the weight of a section. The specifications and the generated pages name everything, but explain little. */
function boostDocument (link) {
  return /\/(?:internals\/|(?:protocol|formats|commands|options|feature-pairs)\.html)/.test(link) ? 0.4 : 1
}

/** Returns a heading's anchor as GitHub makes it. The links of the pages assume these anchors. */
const slugify = heading => heading.toLowerCase().replace(/[^\p{L}\p{N}_\- ]/gu, '').replaceAll(' ', '-')

/** Returns the pages that the first column of a section's table links to. */
function itemsOf (page, heading) {
  const section = readFileSync(new URL(page, pages), 'utf8').split(/^## /m).find(text => text.startsWith(heading))
  const cells = section.match(/^\| \[[^|]*/gm)

  return cells.flatMap(cell => [...cell.matchAll(/\[(.*?)\]\((.*?)\)/g)]).map(([, text, target]) => ({
    text: text[0].toUpperCase() + text.slice(1),
    link: posix.join('/', posix.dirname(page), target)
  }))
}

export default {
  title: 'Catenary',
  description: 'A distributed log whose records can be proven and erased',
  srcDir: 'pages',
  outDir: '../build/site',
  base: process.env.SITE_BASE ?? '/',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: { html: false, attrs: { disable: true }, anchor: { slugify } },
  // The script checks the links of the built pages, with their anchors.
  ignoreDeadLinks: true,
  vite: { logLevel: 'error' },
  themeConfig: {
    outline: [2, 3],
    nav: [
      { text: 'Learn', link: '/docs/learn/tour' },
      { text: 'All pages', link: '/docs/' },
      { text: 'Operations', link: '/docs/operations/' }
    ],
    sidebar: [
      { text: 'Learn', collapsed: false, items: itemsOf('docs/index.md', 'Learn') },
      { text: 'Look up', collapsed: false, items: itemsOf('docs/index.md', 'Look up') },
      {
        text: 'All commands and options',
        items: [
          { text: 'Commands', link: '/docs/reference/commands' },
          { text: "The library's options", link: '/docs/reference/options' }
        ]
      },
      {
        text: 'Run',
        collapsed: true,
        items: [
          { text: 'Common questions', link: '/docs/operations/' },
          ...itemsOf('docs/operations/index.md', 'All pages')
        ]
      },
      { text: 'Change', collapsed: true, items: itemsOf('docs/index.md', 'Change') }
    ],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: { options: { processTerm }, searchOptions: { boostDocument, fuzzy: 0.1 } },
        _render: (text, env, markdown) => SEARCHED.test(env.relativePath) ? markdown.render(text, env) : ''
      }
    }
  }
}
