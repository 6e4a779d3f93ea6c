// The library that the argument names. libraries.py describes the lines that this program reads and prints.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import * as protobuf from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import confluent from "@confluentinc/schemaregistry";
import kafkajs from "@kafkajs/confluent-schema-registry";

/**
 * @typedef {{format: "AVRO" | "PROTOBUF" | "JSON", ending: string, name: string, topic: string}} Request
 * @typedef {object} Library
 * @property {(request: Request, order: protobuf.JsonObject) => Promise<Buffer>} write
 * @property {(request: Request, value: Buffer) => Promise<unknown>} read
 */

const { REGISTRY = "" } = process.env;
const { VALUE } = confluent.SerdeType;
const descriptors = readFileSync("shop/descriptors.binpb");
const files = protobuf.createFileRegistry(protobuf.fromBinary(FileDescriptorSetSchema, descriptors));
const orderType = /** @type {protobuf.DescMessage} */ (files.getMessage("shop.Order"));

/** @type {(request: Request) => [string, {schema: string, references?: confluent.Reference[]}][]} */
const subjects = ({ ending, name, topic }) => [
  [name, { schema: readFileSync(`shop/customer.${ending}`, "utf8") }],
  [
    `${topic}-value`,
    { schema: readFileSync(`shop/order.${ending}`, "utf8"), references: [{ name, subject: name, version: 1 }] },
  ],
];

/** Each call has a new client, so that no schema comes from a cache. @type {Record<string, Library>} */
const libraries = {
  "confluent-js": {
    async write(request, order) {
      const { format, topic } = request;
      const client = new confluent.SchemaRegistryClient({ baseURLs: [REGISTRY] });
      if (format === "PROTOBUF") {
        const settings = { autoRegisterSchemas: true, registry: protobuf.createMutableRegistry(files) };
        const message = protobuf.fromJson(orderType, order);
        return new confluent.ProtobufSerializer(client, VALUE, settings).serialize(topic, message);
      }
      for (const [subject, schema] of subjects(request))
        await client.register(subject, { schemaType: format, ...schema });
      const Serializer = format === "AVRO" ? confluent.AvroSerializer : confluent.JsonSerializer;
      return new Serializer(client, VALUE, { useLatestVersion: true, validate: true }).serialize(topic, order);
    },
    async read({ format, topic }, value) {
      const client = new confluent.SchemaRegistryClient({ baseURLs: [REGISTRY] });
      if (format === "PROTOBUF") {
        const message = await new confluent.ProtobufDeserializer(client, VALUE, {}).deserialize(topic, value);
        return protobuf.toJson(orderType, message);
      }
      const Deserializer = format === "AVRO" ? confluent.AvroDeserializer : confluent.JsonDeserializer;
      return new Deserializer(client, VALUE, { validate: true }).deserialize(topic, value);
    },
  },
  kafkajs: {
    async write(request, order) {
      const client = new kafkajs.SchemaRegistry({ host: REGISTRY });
      const type = kafkajs.SchemaType[request.format];
      let id = 0;
      for (const [subject, schema] of subjects(request))
        ({ id } = await client.register({ type, ...schema }, { subject }));
      return client.encode(id, order);
    },
    read: (_, value) => new kafkajs.SchemaRegistry({ host: REGISTRY }).decode(value),
  },
};

const library = libraries[process.argv[2]];
for await (const line of createInterface({ input: process.stdin })) {
  const [verb, format, ending, name, topic, input] = line.split(" ");
  const request = /** @type {Request} */ ({ format, ending, name, topic });
  if (verb === "write") console.log((await library.write(request, JSON.parse(input))).toString("hex"));
  else console.log(JSON.stringify(await library.read(request, Buffer.from(input, "hex"))));
}
