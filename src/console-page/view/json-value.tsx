import { useMemo, useState } from 'preact/hooks'
import { jsonLines } from '../json-lines.js'
import type { ComponentChildren, JSX } from 'preact'

/** number of objects and arrays that can be collapsed, the outermost first: each needs a button */
const BUTTONS_MAX = 2_000

/** Valid JSON, indented. Its objects and arrays can be collapsed. */
export function JsonValue ({ json }: { readonly json: string }): JSX.Element {
  const { lines, collapsible } = useMemo(() => {
    const lines = jsonLines(json)
    const opening = lines.filter(({ end }) => end != null).sort((a, b) => a.indent.length - b.indent.length)
    return { lines, collapsible: new Set(opening.slice(0, BUTTONS_MAX)) }
  }, [json])
  const [collapsed, setCollapsed] = useState<readonly number[]>([])

  const parts: ComponentChildren[] = []
  let plain = ''
  for (let next = 0; next < lines.length; next++) {
    const at = next
    const { indent, text, end = at } = lines[at]!
    const isCollapsed = collapsed.includes(at)
    plain += `${at === 0 ? '' : '\n'}${indent}`
    if (collapsible.has(lines[at]!)) {
      parts.push(
        plain,
        <button
          type='button'
          key={at}
          class='fold'
          aria-expanded={!isCollapsed}
          aria-label={`Contents of ${text}`}
          onClick={() => {
            setCollapsed(isCollapsed ? collapsed.filter(other => other !== at) : [...collapsed, at])
          }}
        />
      )
      plain = ''
    }
    plain += isCollapsed ? `${text} … ${lines[end]!.text}` : text
    next = isCollapsed ? end : at
  }

  return <pre class='json' tabIndex={0} aria-label='Value'>{parts}{plain}</pre>
}
