/// <reference lib="esnext.disposable" />

/** The path of the program `klamm` in this package. */
export const binary: string;

export interface ClusterOptions {
  /** From 1 to 9. The default is 3. */
  nodes?: number;
  /** Keys of server.properties for all nodes. */
  config?: Record<string, string | number | boolean>;
  /** The limit for the start and for the stop. The default is 60,000. */
  timeoutMs?: number;
  /** With false, the cluster has no schema registry. The default is true. */
  schemaRegistry?: boolean;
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
  /** Stops the nodes and deletes their data. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
