// Continues the guide's example for kafkajs, which has made `producer` and `consumer`.
const [topic, start, end] = process.argv.slice(2)
const messages = []
for (let number = Number(start); number < Number(end); number++) {
  messages.push({ key: `key ${number % 10}`, value: `${number}`, headers: { from: 'kafkajs' } })
}

await producer.connect()
await producer.send({ topic, messages })
await producer.disconnect()

await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
let left = messages.length
await new Promise((resolve, reject) => {
  consumer.on('consumer.crash', ({ payload }) => { reject(new Error('the consumer has stopped', { cause: payload.error })) })
  consumer.run({
    eachMessage: async ({ message }) => {
      console.log(message.value.toString())
      if (--left === 0) {
        resolve()
      }
    }
  }).catch(reject)
})
await consumer.disconnect()
