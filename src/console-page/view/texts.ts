/** Returns the texts in a form's fields, by name. */
export function textsOf (form: HTMLFormElement): Partial<Record<string, string>> {
  return Object.fromEntries(
    [...new FormData(form)].flatMap(([name, value]) => typeof value === 'string' ? [[name, value.trim()]] : [])
  )
}
