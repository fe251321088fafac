/**
 * Number of threads that run a node's file operations. With Node.js's four, every other operation waits while four
 * files are synced, which takes 100 ms each on a busy disk.
 */
const IO_THREADS = 16

/** Returns the environment with this number, unless the user has chosen another one. */
export function withIoThreads (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { UV_THREADPOOL_SIZE: String(IO_THREADS), ...env }
}
