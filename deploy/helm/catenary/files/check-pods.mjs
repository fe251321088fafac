// Exits with 0 if the cluster is healthy and loses no member when it has REPLICAS pods. Otherwise it keeps checking for
// WAIT_SECONDS, prints the reasons and exits with 1. It asks only DNS and the nodes, so it needs no key and no role.
import { resolveSrv } from 'node:dns/promises'
import { setTimeout as delay } from 'node:timers/promises'

const { SERVICE, REPLICAS, WAIT_SECONDS } = process.env
const REQUEST_TIMEOUT_MS = 5000
const RETRY_MS = 1000

async function get (host, port, path) {
  const response = await fetch(`http://${host}:${port}${path}`, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) })

  return { ok: response.ok, text: (await response.text()).trim() }
}

async function problemsOfPod ({ name: host, port }) {
  const [pod] = host.split('.')
  const isDropped = Number(pod.split('-').at(-1)) >= Number(REPLICAS)
  try {
    const readiness = await get(host, port, '/readyz')
    // A removed node exits, so one that answers is still a member.
    if (isDropped) {
      return [`${pod} would be dropped, but is still a member. Run "catenary node drain ${pod}", then "node remove".`]
    }
    if (!readiness.ok) {
      return [`${pod} is not ready: ${readiness.text}`]
    }
    // This also finds members whose pods have no address, and dropped members that are down.
    const [, away] = /^catenary_members\{connected="no"\} (\d+)/m.exec((await get(host, port, '/metrics')).text)

    return away === '0' ? [] : [`${pod} can't reach ${away} of the members. "catenary node list" shows which.`]
  } catch (err) {
    return isDropped ? [] : [`${pod} doesn't answer: ${(err.cause ?? err).message}`]
  }
}

async function findProblems () {
  try {
    const pods = await resolveSrv(`_http._tcp.${SERVICE}`)

    return (await Promise.all(pods.map(problemsOfPod))).flat().sort()
  } catch (err) {
    return [`Could not find the pods: ${err.message}`]
  }
}

const giveUpAtMs = Date.now() + WAIT_SECONDS * 1000
let problems = await findProblems()
while (problems.length > 0 && Date.now() < giveUpAtMs) {
  await delay(RETRY_MS)
  problems = await findProblems()
}
console.log(problems.join('\n') || 'All nodes are ready and connected.')
process.exitCode = problems.length === 0 ? 0 : 1
