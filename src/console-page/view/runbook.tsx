import type { JSX } from 'preact'

/** sections of docs/operations/runbooks.md by the name of their alert, in Markdown: the build puts them here as JSON */
declare const RUNBOOKS: string
const SECTIONS = JSON.parse(RUNBOOKS) as Readonly<Partial<Record<string, string>>>

/** What to do about a problem. It is part of the page, because the network may be the problem. */
export function Runbook ({ name }: { readonly name: string }): JSX.Element {
  return (
    <details class='runbook'>
      <summary>What to do</summary>
      {SECTIONS[name]?.split('\n\n').map(paragraph => <p key={paragraph}>{inline(paragraph)}</p>)}
    </details>
  )
}

/** Draws code as such. Of links, only the text remains. */
function inline (text: string): ReadonlyArray<string | JSX.Element> {
  return text.replaceAll(/\[([^\]]+)\]\([^)]+\)/g, '$1').split('`').map((part, at) =>
    at % 2 === 0 ? part : <code key={at}>{part}</code>
  )
}
