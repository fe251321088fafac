// Follows a stream while another part of the program writes to it. An AbortSignal ends the reader at any time.
import { connect } from 'catenary'

const log = await connect()
try {
  const news = await log.createStream(`news-${Date.now()}`)
  const stop = new AbortController()
  process.once('SIGINT', () => {
    stop.abort()
  })

  const follow = async () => {
    try {
      for await (const record of news.stream({ follow: true, signal: stop.signal })) {
        const text = record.text()
        console.log(`${record.height}: ${text}`)
        if (text === 'good night') {
          // any code with the controller can do this, at any time
          stop.abort()
        }
      }
    } catch (err) {
      // an aborted call rejects with its signal's reason
      if (err !== stop.signal.reason) {
        throw err
      }
      console.log('stopped')
    }
  }

  const following = follow()
  for (const text of ['good morning', 'nothing happened', 'good night']) {
    await news.append(text)
  }
  await following
} finally {
  await log.close()
}
