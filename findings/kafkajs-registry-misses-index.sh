#!/usr/bin/env bash
# Expected: two clients of Confluent's schema registry can read each other's Protobuf messages.
# Actual: each message must begin with the index of its type in the schema. @kafkajs/confluent-schema-registry doesn't
#   write it, so other clients reject its messages. It doesn't read it either, and decodes every message as the first
#   type. Messages of the second type lose their first field, sometimes silently.
# Versions: @kafkajs/confluent-schema-registry 3.9.0, @confluentinc/schemaregistry 1.10.1
# Workaround: use @confluentinc/schemaregistry at both ends.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error @kafkajs/confluent-schema-registry@3.9.0 \
  @confluentinc/schemaregistry@1.10.1 @bufbuild/protobuf@2.17.0 > /dev/null
npm ls --depth=0 | tail -n +2

cat > finding.mjs <<'EOS'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { create, createFileRegistry, createMutableRegistry } from '@bufbuild/protobuf'
import { FieldDescriptorProto_Type as Type, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import confluent from '@confluentinc/schemaregistry'
import kafkajs from '@kafkajs/confluent-schema-registry'

const SCHEMA = `syntax = "proto3";
message Order { int32 count = 1; bool paid = 2; }
message Refund { int32 count = 1; bool paid = 2; }`
const fields = [['count', 1, Type.INT32], ['paid', 2, Type.BOOL]]
const types = createFileRegistry(create(FileDescriptorProtoSchema, {
  name: 'shop.proto',
  syntax: 'proto3',
  messageType: ['Order', 'Refund'].map(name => ({
    name, field: fields.map(([name, number, type]) => ({ name, number, type, label: 1, jsonName: name }))
  }))
}), () => undefined)

// the registry: one in memory for the one client, and a server that knows the same schema for the other
const client = confluent.SchemaRegistryClient.newClient({ baseURLs: ['mock://'] })
const serializer = new confluent.ProtobufSerializer(client, confluent.SerdeType.VALUE, {
  autoRegisterSchemas: true, registry: createMutableRegistry(types)
})
const deserializer = new confluent.ProtobufDeserializer(client, confluent.SerdeType.VALUE, {})
const server = createServer((_request, response) => {
  response.setHeader('content-type', 'application/json')
  response.end(JSON.stringify({ schemaType: 'PROTOBUF', schema: SCHEMA }))
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const registry = new kafkajs.SchemaRegistry({ host: `http://127.0.0.1:${server.address().port}` })

const pass = async name => {
  const message = create(types.getMessage(name), { count: 7, paid: true })
  const read = JSON.stringify(await registry.decode(await serializer.serialize('shop', message)))
  console.log(`${name} { count: 7, paid: true } is read as`, read)
  return read
}
const [order, refund] = [await pass('Order'), await pass('Refund')]
const back = await deserializer.deserialize('shop', await registry.encode(1, { count: 7, paid: true })).then(
  JSON.stringify, err => err.message)
console.log('the other way:', back)
server.close()

process.exit(order === '{"count":7,"paid":true}' && refund === '{"paid":true}' && !back.startsWith('{') ? 0 : 1)
EOS
timeout 50 node finding.mjs
