import { expect } from 'chai'

/** Asserts that a promise is rejected with an error of this class, whose message contains the text. */
export async function expectFailure (
  promise: Promise<unknown>,
  type: new(...args: never[]) => Error,
  text = ''
): Promise<void> {
  const err = await promise.then(() => 'no error', (err: unknown) => err)

  expect(err).to.be.instanceOf(type)
  expect((err as Error).message).to.include(text)
}
