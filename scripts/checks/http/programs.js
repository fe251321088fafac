/**
 * Uses the published libraries around Durable Streams as their guides do. `published-programs.ts` runs it next to these
 * libraries, with the name of a program and its URLs as arguments. It fails with an exit code other than 0.
 */
import { deepStrictEqual as same } from 'node:assert'
import { randomUUID } from 'node:crypto'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { createDurableChatTransport, toDurableStreamResponse } from '@durable-streams/aisdk-transport'
import { DurableStream } from '@durable-streams/client'
import { createStateSchema } from '@durable-streams/state'
import { createStreamDB } from '@durable-streams/state/db'
import {
  durableStreamConnection,
  materializeSnapshotFromDurableStream,
  toDurableChatSessionResponse
} from '@durable-streams/tanstack-ai-transport'
import { YjsProvider } from '@durable-streams/y-durable-streams'
import { YjsServer } from '@durable-streams/y-durable-streams/server'
import { ChatClient } from '@tanstack/ai-client'
import { readUIMessageStream, simulateReadableStream, streamText } from 'ai'
import { MockLanguageModelV3 } from 'ai/test'
import { Awareness } from 'y-protocols/awareness'
import * as Y from 'yjs'
import { z } from 'zod'

const WORDS = Array.from({ length: 40 }, (_, index) => ` word${index}`)

async function until (what, isDone) {
  for (let tries = 0; !isDone(); tries++) {
    if (tries === 200) {
      throw new Error(`${what} didn't happen within 10 s`)
    }
    await sleep(50)
  }
}

/** One response of a model, which a second tab joins halfway. */
async function aiSdk (writeUrl, readUrl) {
  const chunks = [
    { type: 'text-start', id: '0' },
    ...WORDS.map(delta => ({ type: 'text-delta', id: '0', delta })),
    { type: 'text-end', id: '0' },
    { type: 'finish', finishReason: { unified: 'stop' }, usage: { inputTokens: {}, outputTokens: {} } }
  ]
  const model = new MockLanguageModelV3({
    doStream: async () => ({ stream: simulateReadableStream({ chunks, chunkDelayInMs: 10 }) })
  })
  const fetchClient = async (_, { method }) =>
    method === 'GET'
      ? Response.json({ streamUrl: readUrl })
      : await toDurableStreamResponse({
        source: streamText({ model, prompt: 'Hello' }).toUIMessageStream(),
        stream: { writeUrl, readUrl }
      })
  const transport = createDurableChatTransport({ api: 'http://app.example/chat', fetchClient })
  const textOf = async stream => {
    const messages = await Readable.from(readUIMessageStream({ stream })).toArray()
    return messages.at(-1).parts.at(-1).text
  }
  const first = textOf(await transport.sendMessages({ chatId: '1', messages: [] }))
  await sleep(200)
  same(
    [await textOf(await transport.reconnectToStream({ chatId: '1' })), await first],
    [WORDS.join(''), WORDS.join('')]
  )
}

/** Two turns of a chat, and a reload. */
async function tanStack (writeUrl, readUrl) {
  async function* answer (runId) {
    yield* [
      { type: 'RUN_STARTED', runId, threadId: '1' },
      { type: 'TEXT_MESSAGE_START', messageId: runId, role: 'assistant' }
    ]
    for (const delta of WORDS) {
      yield await sleep(5, { type: 'TEXT_MESSAGE_CONTENT', messageId: runId, delta })
    }
    yield* [
      { type: 'TEXT_MESSAGE_END', messageId: runId },
      { type: 'RUN_FINISHED', runId, threadId: '1', finishReason: 'stop' }
    ]
  }
  await DurableStream.create({ url: writeUrl, contentType: 'application/json' })
  const fetchClient = async (_, { body }) =>
    await toDurableChatSessionResponse({
      stream: { writeUrl },
      newMessages: JSON.parse(body).messages.slice(-1),
      responseStream: answer(randomUUID()),
      mode: 'await'
    })
  const chat = new ChatClient({
    threadId: '1',
    connection: durableStreamConnection({ sendUrl: 'http://app.example/chat', readUrl, fetchClient })
  })
  const texts = messages => messages.map(({ parts }) => parts.map(({ content }) => content).join(''))
  chat.subscribe()
  await sleep(500)
  for (const prompt of ['one', 'two']) {
    chat.sendMessage(prompt).catch(() => {})
    await until(
      'the answer',
      () => texts(chat.getMessages()).at(-1) === WORDS.join('') && texts(chat.getMessages()).includes(prompt)
    )
    await sleep(300)
  }
  chat.unsubscribe()
  same(texts((await materializeSnapshotFromDurableStream({ readUrl })).messages), [
    'one',
    WORDS.join(''),
    'two',
    WORDS.join('')
  ])
}

/** A collection that is loaded, and then follows an update and a delete. */
async function streamDb (writeUrl, url) {
  const state = createStateSchema({
    todos: { schema: z.object({ id: z.string(), text: z.string() }), type: 'todo', primaryKey: 'id' }
  })
  const stream = await DurableStream.create({ url: writeUrl, contentType: 'application/json' })
  for (const id of ['a', 'b']) {
    await stream.append(JSON.stringify(state.todos.insert({ value: { id, text: 'new' } })))
  }
  const db = createStreamDB({ streamOptions: { url, contentType: 'application/json' }, state })
  await db.preload()
  await stream.append(JSON.stringify(state.todos.update({ value: { id: 'a', text: 'done' } })))
  await stream.append(JSON.stringify(state.todos.delete({ key: 'b', headers: { txid: 'last' } })))
  await db.utils.awaitTxId('last', 10_000)
  same([...db.collections.todos.values()].map(({ id, text }) => [id, text]), [['a', 'done']])
  db.close()
}

/** Two editors with cursors, several snapshots, and a third editor who comes later. */
async function yjs (dsServerUrl) {
  const server = new YjsServer({ port: 0, dsServerUrl, compactionThreshold: 400 })
  const baseUrl = `${await server.start()}/v1/yjs/app`
  const editors = []
  const open = async () => {
    const doc = new Y.Doc()
    const provider = new YjsProvider({ doc, baseUrl, docId: 'notes', awareness: new Awareness(doc), connect: false })
    editors.push(provider)
    await Promise.race([provider.connect(), new Promise((_, reject) => provider.on('error', reject))])
    await until('the connection', () => provider.connected)
    return provider
  }
  try {
    const [ada, bob] = [await open(), await open()]
    ada.awareness.setLocalStateField('name', 'ada')
    for (const word of WORDS) {
      for (const { doc } of [ada, bob]) {
        doc.getText().insert(0, word)
        await sleep(10)
      }
    }
    const late = await open()
    await until(
      'the merge',
      () => [ada, bob, late].every(({ doc }) => doc.getText().length === 2 * WORDS.join('').length)
    )
    await until('the cursor', () => [...bob.awareness.getStates().values()].some(({ name }) => name === 'ada'))
  } finally {
    for (const provider of editors) {
      provider.destroy()
    }
    await sleep(300)
    await server.stop()
  }
}

const [name, ...urls] = process.argv.slice(2)
await { aiSdk, tanStack, streamDb, yjs }[name](...urls)
process.exit()
