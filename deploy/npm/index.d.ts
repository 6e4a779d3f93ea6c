/// <reference lib="esnext.disposable" />

/** The path of the program `klamm`. */
export const binary: string;

export interface ClusterOptions {
  /** From 1 to 9. The default is 3. */
  nodes?: number;
  /** Keys of server.properties for all nodes. */
  config?: Record<string, string | number | boolean>;
  /** The limit for the start, for each command and for the stop. The default is 60,000. */
  timeoutMs?: number;
  /** With false, the cluster has no schema registry. The default is true. */
  schemaRegistry?: boolean;
  /** The topics to create, each with its number of partitions. */
  topics?: Record<string, number>;
  /** With true, clients need TLS and SCRAM. `clientConfig` and `kafkaJsConfig` have the settings. */
  secure?: boolean;
}

export interface KafkaJsConfig {
  brokers: string[];
  ssl?: { ca: string };
  sasl?: { mechanism: 'scram-sha-512'; username: string; password: string };
}

/** Nodes on free ports with temporary data. They also stop if this process ends or is killed. */
export class Cluster {
  private constructor();
  /** Resolves when all nodes serve clients. */
  static start(options?: ClusterOptions): Promise<Cluster>;
  /** The addresses of all nodes, separated by commas. */
  readonly bootstrapServers: string;
  /** The same addresses as a list. */
  readonly brokers: string[];
  /** The Prometheus endpoint of the first node. */
  readonly metricsUrl: string;
  /** The address of the schema registry. It is empty with `schemaRegistry: false`. */
  readonly schemaRegistryUrl: string;
  /** The addresses and the security settings for clients that are based on librdkafka. */
  readonly clientConfig: Record<string, string>;
  /** The same for KafkaJS. */
  readonly kafkaJsConfig: KafkaJsConfig;
  /** The address and the security settings for `SchemaRegistryClient` of `@confluentinc/schemaregistry`. */
  readonly schemaRegistryConfig: { baseURLs: string[] };
  /** The same for `SchemaRegistry` of `@kafkajs/confluent-schema-registry`. */
  readonly kafkaJsRegistryConfig: { host: string };
  /** Creates a topic with the settings in `config`, and waits until all running nodes know it. */
  createTopic(topic: string, partitions: number, config?: Record<string, string | number | boolean>): Promise<void>;
  /** The node that leads a partition. During a failover, waits for the new leader. */
  leader(topic: string, partition: number): Promise<number>;
  /** Kills a node, like a crash. It stays down and keeps its data. Nodes are numbered from 1. */
  kill(node: number): Promise<void>;
  /** Starts a node again, after killing it if it still runs. With a quorum, waits until its replicas are in sync. */
  restart(node: number): Promise<void>;
  /** Freezes a node. Its connections stay open. */
  pause(node: number): Promise<void>;
  /** Lets a paused node continue. With a quorum, waits until its replicas are in sync. */
  resume(node: number): Promise<void>;
  /** Stops the nodes and deletes their data. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
