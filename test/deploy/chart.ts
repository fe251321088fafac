/**
 * The few things of Helm's templates that the chart uses, done as Helm does them: values, `if`, `min`, and `toYaml`
 * with `nindent`.
 */
import { parse, stringify } from 'yaml'

interface Values {
  readonly [name: string]: Values | string | number | boolean
}

/** Each action, with the white space that its hyphens take. */
const ACTION = /(\s*\{\{-|\{\{)\s*(.*?)\s*(-\}\}\s*|\}\})/s

/** @throws if the template uses anything else */
export function render (template: string, values: Values): string {
  let text = ''
  let rest = template
  /** of the ifs that one is in: whether what stands there counts */
  const counts: boolean[] = []

  for (let match = ACTION.exec(rest); match != null; match = ACTION.exec(rest)) {
    const [whole, , action = ''] = match
    const isShown = counts.every(Boolean)
    text += isShown ? rest.slice(0, match.index) : ''
    rest = rest.slice(match.index + whole.length)

    const [, word, path, indent, most] =
      /^(?:(if|toYaml) )?\.([\w.]+)(?: \| nindent (\d+)| \| min (\d+))?$/.exec(action) ?? []
    if (action === 'end') {
      counts.pop()
    } else if (path == null) {
      throw new Error(`{{ ${action} }} is not rendered here`)
    } else if (word === 'if') {
      counts.push(Boolean(valueAt(values, path)))
    } else if (isShown) {
      const found = valueAt(values, path)
      const value = most == null ? found : Math.min(Number(most), Number(found))
      text += word === 'toYaml'
        ? `\n${stringify(value).trimEnd().replaceAll(/^/gm, ' '.repeat(Number(indent)))}`
        : stringify(value).trimEnd()
    }
  }

  return text + rest
}

export function valuesOf (yaml: string): Values {
  return parse(yaml) as Values
}

function valueAt (values: Values, path: string): Values[string] {
  const value = path.split('.').reduce<Values[string] | undefined>(
    (at, name) => (at as Values | undefined)?.[name],
    values
  )
  if (value === undefined) {
    throw new Error(`there is no value ${path}`)
  }

  return value
}
