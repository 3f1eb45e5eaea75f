// The process of `cmq-broker --ephemeral`, and its clock. This is CommonJS so that Jest loads it without a transform.
"use strict";

const { spawn } = require("node:child_process");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { json } = require("node:stream/consumers");
// A test may replace the global timers with fake ones.
const { setTimeout, clearTimeout } = require("node:timers");

/** The bound of a start, a stop and one request. Only a broker that hangs reaches it. */
const TIMEOUT_MS = 120_000;
/** How often `advance` asks a broker that is still at work. The broker holds each request for ten seconds. */
const ADVANCE_REQUESTS_MAX = 30;

/** @type {typeof import("./index.js").start} */
async function start({ manifests, clock = "manual" } = {}) {
  const flags = ["--ephemeral", "--push-loopback-only", `--clock=${clock}`];
  if (manifests !== undefined) flags.push(`--manifests=${manifests}`);
  const broker = new BrokerProcess(program(), flags);
  const line = await broker.firstLine();
  if (!line) {
    await broker.terminate();
    throw new Error(`the broker did not start:\n${broker.log()}`);
  }
  const { url, adminUrl, env } = JSON.parse(line);
  const credentials = { accessKeyId: env.AWS_ACCESS_KEY_ID, secretAccessKey: env.AWS_SECRET_ACCESS_KEY };
  return {
    url,
    adminUrl,
    env,
    clientConfig: { endpoint: url, region: env.AWS_REGION, credentials, useQueueUrlAsEndpoint: false },
    advance: (duration) => advance(adminUrl, duration),
    log: () => broker.log(),
    async stop() {
      const status = await broker.terminate();
      if (status !== 0) throw new Error(`the broker ended with status ${status}:\n${broker.log()}`);
    },
  };
}

function program() {
  const name = `cmq-broker-${process.platform}-${process.arch}`;
  try {
    return require.resolve(`${name}/bin/cmq-broker`);
  } catch (cause) {
    const remedy = "Install it beside cmq-broker. There are packages for Linux with glibc, and for Apple Silicon";
    throw new Error(`the package ${name} is missing. ${remedy}`, { cause });
  }
}

/**
 * @param {string} adminUrl
 * @param {string} duration
 */
async function advance(adminUrl, duration) {
  for (let requests = 1; ; requests++) {
    const request = http.request(`${adminUrl}/api/v1/clock?advance=${encodeURIComponent(duration)}`, {
      method: "POST",
      headers: { "X-Requested-By": "cmq-broker" },
      // The global agent may follow HTTP_PROXY.
      agent: new http.Agent(),
      timeout: TIMEOUT_MS,
    });
    request.on("timeout", () => request.destroy(new Error("the broker does not respond")));
    const [response] = await once(request.end(), "response");
    const { error } = /** @type {{error?: {code: string, message: string, allowed?: string}}} */ (await json(response));
    if (!error) return;
    if (error.code !== "still_due" || requests === ADVANCE_REQUESTS_MAX) {
      throw new Error(error.allowed ? `${error.message}; allowed: ${error.allowed}` : error.message);
    }
    duration = "0s";
  }
}

class BrokerProcess {
  #child;
  /** @type {Promise<number | string | null>} The exit code, or the signal or error that ended the process. */
  #status;
  #logFile;
  /** @type {string | undefined} */
  #finalLog;

  /**
   * @param {string} path
   * @param {string[]} flags
   */
  constructor(path, flags) {
    // A pipe would block the broker while the test is busy. This file has no name, so it cannot be left behind.
    const logPath = join(tmpdir(), `cmq-broker-${randomUUID()}.log`);
    this.#logFile = fs.openSync(logPath, "ax+", 0o600);
    fs.unlinkSync(logPath);
    this.#child = spawn(path, flags, {
      stdio: ["pipe", "pipe", this.#logFile],
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("CMQ_"))),
      // If the tests' process group is killed, the broker must survive to delete its directory.
      detached: true,
    });
    this.#status = new Promise((resolve) => {
      this.#child.on("exit", (code, signal) => resolve(code ?? signal));
      this.#child.on("error", (error) => {
        this.#finalLog ??= error.message;
        resolve(error.message);
      });
    }).finally(() => {
      this.#finalLog = this.log();
      fs.closeSync(this.#logFile);
    });
  }

  /** Resolves to nothing if the broker ends first. */
  firstLine() {
    const read = async () => {
      let output = "";
      for await (const chunk of this.#child.stdout ?? []) {
        output += chunk;
        if (output.endsWith("\n")) return output;
      }
    };
    return this.#killUnlessSoon(read());
  }

  terminate() {
    this.#child.stdin?.destroy();
    return this.#killUnlessSoon(this.#status);
  }

  log() {
    if (this.#finalLog !== undefined) return this.#finalLog;
    const bytes = Buffer.alloc(fs.fstatSync(this.#logFile).size);
    fs.readSync(this.#logFile, bytes, 0, bytes.length, 0);
    return bytes.toString();
  }

  /**
   * @template T
   * @param {Promise<T>} promise
   */
  #killUnlessSoon(promise) {
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), TIMEOUT_MS);
    this.#child.ref();
    return promise.finally(() => {
      clearTimeout(timer);
      // A broker that nobody stops must not keep the tests from ending. It ends with them.
      this.#child.unref();
    });
  }
}

exports.start = start;
