/** Returns a listener for a container, which moves the focus among its matching elements by two arrow keys. */
export function moveFocus (back: string, forward: string, selector: string): (event: KeyboardEvent) => void {
  return event => {
    if (event.key !== forward && event.key !== back) {
      return
    }
    const step = event.key === forward ? 1 : -1
    const elements = [...(event.currentTarget as HTMLElement).querySelectorAll<HTMLElement>(selector)]
    const next = elements[elements.indexOf(event.target as HTMLElement) + step]
    if (next != null) {
      event.preventDefault()
      next.focus()
    }
  }
}
