export interface Options {
  /** A file or directory of Queues, Topics and Subscriptions. */
  manifests?: string;
  /** The manual clock, which is the default, stands still until `advance()`. */
  clock?: "manual" | "system";
}

export interface Broker {
  /** The endpoint for SDKs. */
  readonly url: string;
  /** The address of the admin API and the console. */
  readonly adminUrl: string;
  /** The variables that point AWS SDKs and the command `cmq` at this broker. */
  readonly env: Readonly<Record<string, string>>;
  /** The configuration of an AWS client for this broker, whatever the environment and the profile say. */
  readonly clientConfig: {
    endpoint: string;
    region: string;
    credentials: { accessKeyId: string; secretAccessKey: string };
    useQueueUrlAsEndpoint: false;
  };
  /** Advances the manual clock, as by "15m" or "1h30m", and resolves when all that became due has happened. */
  advance(duration: string): Promise<void>;
  /** Returns what the broker has logged so far, also after it has stopped. */
  log(): string;
  /** Stops the broker and waits for it. Rejects, with the log, if the broker has failed. */
  stop(): Promise<void>;
}

/**
 * Starts the production broker on free ports and with an empty directory. It stops, and deletes its data, on `stop()`
 * or with this process. Rejects, with the log, if the broker does not start.
 */
export function start(options?: Options): Promise<Broker>;
