import type { JSX, TargetedMouseEvent } from 'preact'

/** A command of the command line. The console changes nothing itself: a click copies the command. */
export function Command ({ text }: { readonly text: string }): JSX.Element {
  const copy = (event: TargetedMouseEvent<HTMLButtonElement>): void => {
    const button = event.currentTarget
    // pages without TLS have no access to the clipboard
    const written = isSecureContext ? navigator.clipboard.writeText(text) : Promise.reject(new Error('no clipboard'))
    written.then(() => {
      button.classList.add('copied')
      setTimeout(() => {
        button.classList.remove('copied')
      }, 1500)
    }, () => {
      getSelection()?.selectAllChildren(button)
    })
  }

  return (
    <button type='button' class='command' title='Copy' onClick={copy}>
      <code>{text}</code>
    </button>
  )
}
