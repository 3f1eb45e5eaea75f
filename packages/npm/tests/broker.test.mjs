// Tests of the installed packages. `packages/test` installs them, and checks this file against their types.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SQS } from "@aws-sdk/client-sqs";
import { start } from "cmq-broker";

const environment = { ...process.env };
let data = "";

beforeEach(() => {
  data = mkdtempSync(join(process.cwd(), "brokers-"));
  process.env.TMPDIR = data;
});

afterEach(() => {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, environment);
  rmSync(data, { recursive: true });
});

test("a client reaches its own broker, whatever the environment and the queue's URL say", async (t) => {
  let requests = 0;
  const listener = createServer((_, response) => response.writeHead(400).end(String(++requests)));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  t.after(() => listener.close());
  const elsewhere = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (listener.address()).port}`;
  Object.assign(process.env, { AWS_ENDPOINT_URL_SQS: elsewhere, CMQ_MANIFESTS: "/nowhere" });

  const [first, second] = await Promise.all([start(), start()]);
  const sqs = new SQS(first.clientConfig);
  await sqs.createQueue({ QueueName: "orders" });
  await sqs.sendMessage({ QueueUrl: `${elsewhere}/000000000000/orders`, MessageBody: "espresso" });
  assert.equal((await new SQS(second.clientConfig).listQueues()).QueueUrls, undefined);
  assert.equal(requests, 0);
  const queues = execFileSync("node_modules/.bin/cmq", ["queues"], { env: first.env, encoding: "utf8" });
  assert.match(queues, /orders/);
  await Promise.all([first.stop(), second.stop()]);
});

test("a stop leaves only the log", async () => {
  const broker = await start();
  assert.notDeepEqual(readdirSync(data), []);
  await broker.stop();
  await broker.stop();
  assert.deepEqual(readdirSync(data), []);
  assert.match(broker.log(), /cmq-broker serves/);
});

test("a failed start names the problem, and leaves nothing", async () => {
  await assert.rejects(start({ manifests: "nowhere.yaml" }), /did not start.*nowhere\.yaml/s);
  // @ts-expect-error: the types know the clocks.
  await assert.rejects(start({ clock: "sundial" }), /manual/);
  assert.deepEqual(readdirSync(data), []);
});

test("a refused advance says why", async () => {
  const [manual, system] = await Promise.all([start(), start({ clock: "system" })]);
  await assert.rejects(manual.advance("1 week&"), /such as 15m/);
  await assert.rejects(system.advance("1s"), /manual/);
  await Promise.all([manual.stop(), system.stop()]);
});

for (const [ending, code, status] of [
  ["never stops its broker", "", [0, null]],
  ["is killed with its process group", "process.kill(0, 'SIGKILL')", [null, "SIGKILL"]],
]) {
  test(`a run that ${ending} leaves nothing`, { timeout: 120_000 }, async (t) => {
    const script = `require("cmq-broker").start().then(() => { ${code} })`;
    const run = spawn(process.execPath, ["--eval", script], { detached: true, stdio: "inherit", signal: t.signal });
    assert.deepEqual(await once(run, "exit"), status);
    while (readdirSync(data).length) await setTimeout(20, null, { signal: t.signal });
  });
}
