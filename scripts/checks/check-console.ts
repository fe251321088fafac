// Takes pictures of the console's pages, at three widths in both color schemes, from a real cluster. Look at them after
// each change. Fails if axe-core finds that one of them isn't accessible, or if one is wider than the window.
//
//   npm run check -- console [DIR]    [default: dist/console-pictures]
//
// DIR/index.html shows each picture next to that of the previous run. Also updates the picture in the README.
import { copyFile, mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { NodeConsole } from '../../src/features/console/node-console.js'
import { healthOf } from '../../src/console-page/worker/health.js'
import { startConsole } from '../../src/features/console/server.js'
import { ConsoleWindow, findChromium } from '../../test/features/console/console-window.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { FromWorker } from '../../src/console-page/messages.js'
import type { CopyState, NodeRow, StreamRow } from '../../src/console-page/worker/overview.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const SIZES = [[1440, 900], [900, 1000], [390, 844]] as const
const PREVIOUS = 'previous'
const README_SIZE = [1320, 860] as const
const CUSTOMERS = ['ada', 'alan', 'grace', 'edsger', 'barbara', 'donald', 'tony']
/** how long the streams are written to before the first picture, for rates and the chart */
const WRITE_MS = 95_000
const WRITE_EVERY_MS = 50
/** slow enough for a picture of the progress */
const REPAIR_BYTES_PER_SECOND = 1024 * 1024
const VIDEO_MIB = 60

const folder = process.argv[2] ?? join(ROOT, 'dist/console-pictures')
const path = findChromium()
if (path == null) {
  throw new Error("Chromium isn't installed: on Debian, run apt-get install chromium")
}
await mkdir(join(folder, PREVIOUS), { recursive: true })
for (const name of await readdir(folder)) {
  if (name.endsWith('.png')) {
    await rename(join(folder, name), join(folder, PREVIOUS, name))
  }
}
const taken: string[] = []
const cluster = await LocalCluster.start(4, {
  zone: index => ['east', 'west'][index % 2]!,
  repairBytesPerSecond: REPAIR_BYTES_PER_SECOND
})
const browser = await ConsoleWindow.start(path)
const stop = new AbortController()
const client = await cluster.connect()
const server = await startConsole(client, { dashboard: 'https://grafana.example/d/catenary' })

try {
  const { done } = await write(client)
  await browser.open(server.url)
  await browser.textWith('Type the code')
  await take('code')
  await browser.open(server.link)
  await browser.textWith('shipping')
  await delay(WRITE_MS)
  await take('cluster')
  await browser.run("document.querySelector('.name').click()")
  await browser.textWith('Event loop utilization')
  await take('node')

  await browser.show(...README_SIZE, 'light')
  await browser.open(`${server.url}#/stream/orders`)
  await browser.textWith(/records?\/s[^]*Verified up to/)
  await browser.run("document.querySelectorAll('.blocks a')[0].click()")
  await browser.textWith(/Record [\d,]+ ◆ verified/)
  const { data } = await browser.devTools.send('Page.captureScreenshot', { format: 'webp', quality: 65 })
  await writeFile(join(ROOT, 'docs/console.webp'), data, 'base64')
  await take('stream')

  await browser.open(`${server.url}#/stream/firmware`)
  await browser.textWith(/^firmware[^]*Verified up to/m)
  await browser.run("document.querySelector('.blocks a').click()")
  await browser.textWith('Record 0 ◆ verified')
  await take('bytes')

  for (const page of ['streams', 'groups', 'pipelines', 'events'] as const) {
    await browser.open(`${server.url}#/${page}`)
    await browser.textWith(
      {
        streams: 'sensors.eu',
        groups: 'Dead letters',
        pipelines: 'checkpoint',
        events: 'created stream orders'
      }[page]
    )
    if (page === 'pipelines') {
      await browser.run("document.querySelector('.pipelines button').click()")
      await browser.textWith(/The lineage of [\d,]+ records is valid/)
    }
    await take(page)
  }
  await browser.open(`${server.url}#/group/orders/shipping`)
  await browser.textWith('the address is missing')
  await take('group')
  await browser.open(`${server.url}#/stream/orders?access=yes`)
  await browser.textWith('Granted by')
  await take('permissions')

  const videos = (await client.createStream('videos', { content: 'bytes', segmentBytes: 2 * 1024 * 1024 })).writer()
  for (let part = 0; part < 16 * VIDEO_MIB; part++) {
    videos.write(new Uint8Array(64 * 1024))
    await videos.flush()
  }
  await (await cluster.operator()).cluster.drain(cluster.file.nodes[1]!.peerId, { acceptFewerCopies: true })
  await browser.open(`${server.url}#/`)
  await browser.textWith(/segments left, about/)
  await take('draining')
  await cluster.stopNode(1)
  await browser.textWith('is unreachable')
  await take('unreachable')
  stop.abort()
  await done

  await browser.run("localStorage.setItem(localStorage.key(0), `b${'a'.repeat(52)}`), location.reload()")
  await browser.textWith('another cluster')
  await take('other-cluster')
  await takeWithoutTls()
  await takeLargeCluster()
} finally {
  stop.abort()
  await browser.stop()
  await server.stop()
  await cluster.stop()
}
await writeFile(
  join(folder, 'index.html'),
  `<!doctype html><title>Pictures of the console</title><style>img { max-width: 49%; vertical-align: top }</style>\n${
    taken.map(name => `<h2>${name}</h2><img src="${PREVIOUS}/${name}.png" alt="none before"> <img src="${name}.png">\n`)
      .join('')
  }`
)
process.stdout.write(`${taken.length} pictures: ${join(folder, 'index.html')}\n`)

/** Takes the pictures of the page that is open, and a last one with text of twice the size. */
async function take (name: string): Promise<void> {
  for (const [width, height] of SIZES) {
    for (const scheme of ['light', 'dark'] as const) {
      await browser.show(width, height, scheme)
      await check(`${name}-${width}-${scheme}`)
    }
  }
  await browser.show(...SIZES[0], 'light')
  await browser.run("document.documentElement.style.fontSize = '200%'")
  await check(`${name}-large-text`)
  await browser.run("document.documentElement.style.fontSize = ''")
  process.stdout.write(`${name}\n`)
}

async function check (name: string): Promise<void> {
  await browser.run('new Promise(resolve => requestAnimationFrame(() => requestAnimationFrame(resolve)))')
  await writeFile(join(folder, `${name}.png`), await browser.page.screenshot())
  taken.push(name)
  const isTooWide = await browser.run<boolean>('document.documentElement.scrollWidth > innerWidth')
  for (
    const [rule, ...elements] of [...await browser.violations(), ...isTooWide ? [['the width of the window']] : []]
  ) {
    process.exitCode = 1
    process.stderr.write(`${name} violates ${[rule, ...elements].join('\n  ')}\n`)
  }
}

async function takeWithoutTls (): Promise<void> {
  const log = Object.assign(() => {}, { error: () => {}, warn: () => {}, trace: () => {} })
  const site = new NodeConsole(
    { client, log, members: { cells: () => cluster.file.nodes } },
    { host: '127.0.0.1', port: 0, names: ['console.example'] }
  )
  await site.start()
  try {
    await browser.open(`http://console.example:${site.port}/#/streams`)
    await browser.textWith(/without TLS[^]*sensors\.eu/)
    await take('without-tls')
  } finally {
    await site.stop()
  }
}

/** Shows 100 nodes and 1,000 streams, which a fake worker reports, and prints how long the page takes to draw them. */
async function takeLargeCluster (): Promise<void> {
  const nodes = Array.from({ length: 100 }, (_, at): NodeRow => ({
    peerId: `12D3KooWnode${`${at}`.padStart(4, '0')}`,
    address: `/ip4/10.0.0.${at}/tcp/4001`,
    zone: ['east', 'middle', 'north', 'west'][Math.floor(at / 25)],
    state: at === 40 ? 'draining' : 'up',
    error: undefined,
    connected: 99,
    others: 99,
    startedAtMs: 0,
    freeBytes: 2 ** 40 * (0.3 + at * 37 % 50 / 100),
    masters: 10,
    shards: 30,
    health: { ...healthOf({ endMs: 0, everyMs: 1, count: 0, values: new Map() }), capacityBytes: 2 ** 40 }
  }))
  const streams = Array.from({ length: 1_000 }, (_, at): StreamRow => ({
    name: `sensors.${at}`,
    id: `${at}`,
    end: at * 1_000,
    recordsPerSecond: at,
    bytesPerSecond: at * 100,
    copies: Object.fromEntries(
      ['master', 'copy', 'copy'].map((state, copy) => [nodes[(at * 17 + copy * 31) % 100]!.peerId, state as CopyState])
    ),
    wanted: 3,
    isForked: false
  }))
  const message: FromWorker = { type: 'cluster', nodes, streams, rates: undefined }
  const page = await mkdtemp(join(tmpdir(), 'catenary-console-'))
  await copyFile(join(ROOT, 'src/console-page/index.html'), join(page, 'index.html'))
  await writeFile(
    join(page, 'worker.js'),
    `const message = ${JSON.stringify(message)}
    setInterval(() => {
      message.streams.forEach(stream => stream.recordsPerSecond++)
      postMessage(message)
    }, 1000)`
  )
  const fake = await startConsole(client, { page, isPublic: true })
  try {
    await browser.show(...SIZES[0], 'light')
    await browser.open(fake.url)
    await browser.textWith('100 nodes')
    await browser.devTools.send('Performance.enable', { timeDomain: 'threadTicks' })
    const busyMs = async (): Promise<number> => {
      const { metrics } = await browser.devTools.send('Performance.getMetrics')
      return metrics.find(({ name }) => name === 'TaskDuration')!.value * 1000
    }
    await delay(5_000)
    const before = await busyMs()
    await delay(10_000)
    process.stdout.write(
      `100 nodes, 1,000 streams: ${((await busyMs() - before) / 10).toFixed(1)} ms of CPU for an update\n`
    )
    await take('large')
  } finally {
    await fake.stop()
    await rm(page, { recursive: true })
  }
}

/** Creates streams and groups, and starts to write. `done` settles after `stop`. */
async function write (client: Client): Promise<{ readonly done: Promise<void> }> {
  const create = async (name: string): Promise<Stream> =>
    await client.createStream(name, { content: 'bytes', segmentBytes: 1024 * 1024 })
  const orders = await client.createStream('orders', {
    content: 'records',
    segmentBytes: 64 * 1024,
    retention: { ageMs: 7 * 24 * 3_600_000 }
  })
  const archive = await client.createStream('archive', { content: 'records' })
  const others = await Promise.all(['audit', 'mail', 'payments', 'sensors.eu', 'sensors.us'].map(create))
  await (await create('firmware')).append(Uint8Array.from({ length: 3_000 }, (_, at) => at * 7))
  await orders.group('billing').create()
  const { signal } = stop
  const consuming = [
    orders.group('billing').consume(() => {}, { signal }),
    orders.group('shipping', { maxDeliveries: 1 }).consume(({ record: block }) => {
      if (block.height % 400 === 7) {
        throw new Error('the address is missing')
      }
    }, { signal }),
    orders.pipe(archive, { name: 'archive', signal })
  ].map(async work => {
    await work.catch(() => {/* aborted */})
  })
  let order = 86_000
  const next = (): { key: string, value: string } => {
    const customer = CUSTOMERS[order % CUSTOMERS.length]!
    return {
      key: customer,
      value: JSON.stringify({
        order: order++,
        customer,
        items: [{ sku: `A-${order % 40}`, count: 1 + order % 3 }],
        total: order * 37 % 9_000 / 100
      })
    }
  }
  const writer = orders.writer()
  for (let count = 0; count < 2_000; count++) {
    writer.write(next())
  }

  const run = async (): Promise<void> => {
    while (!signal.aborted) {
      writer.write(next())
      await others[order % others.length]!.append(JSON.stringify({ order, at: Date.now() }))
      await delay(WRITE_EVERY_MS)
    }
    await writer.close()
    await Promise.all(consuming)
  }

  return { done: run() }
}
