/**
 * Reads the XML documents of S3 without a full parser. That works because their elements have no attributes that
 * matter, and no element contains another one of the same name.
 */
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** Returns the contents of all elements with this name. */
export function elementsOf (xml: string, name: string): string[] {
  return xml.split(`<${name}>`).slice(1).map(rest => rest.split(`</${name}>`, 1)[0]!)
}

/** Returns the names of all elements, at any depth. */
export function namesIn (xml: string): string[] {
  return [...xml.matchAll(/<([\w:]+)/g)].map(([, name]) => name!)
}

/** Returns the texts of all elements with this name. */
export function textsOf (xml: string, name: string): string[] {
  return elementsOf(xml, name).map(withoutEntities)
}

/** Returns the text of the first element with this name. */
export function textOf (xml: string, name: string): string | undefined {
  const [first] = elementsOf(xml, name)

  return first && withoutEntities(first)
}

function withoutEntities (text: string): string {
  return text.replace(
    /&(#x[0-9a-f]{1,4}|#\d{1,4}|[a-z]+);/gi,
    (entity, id: string) => id.startsWith('#') ? String.fromCharCode(Number(`0${id.slice(1)}`)) : ENTITIES[id] ?? entity
  )
}
