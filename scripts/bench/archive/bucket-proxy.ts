/**
 * A process that stands between the nodes and the S3 server at its argument, and counts and delays their requests.
 * `GET /-/<ms>` sets the delay, and returns the number of requests so far.
 */
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'

const [endpoint] = process.argv.slice(2)
let [requests, latencyMs] = [0, 0]

const server = createServer((incoming, answer) => {
  const { method, headers, url = '' } = incoming
  if (url.startsWith('/-/')) {
    latencyMs = Number(url.slice('/-/'.length))
    answer.end(String(requests))
    return
  }
  requests++
  setTimeout(() => {
    incoming.pipe(request(`${endpoint}${url}`, { method, headers }, result => {
      result.pipe(answer.writeHead(result.statusCode!, result.headers))
    })).on('error', () => answer.destroy())
  }, latencyMs)
}).listen(0, '127.0.0.1', () => {
  process.send!(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
})
process.on('disconnect', () => process.exit())
