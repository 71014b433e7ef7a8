// Moves a running fleet of AWS's SDKs, unmodified and on their default ports, to another broker.
// Usage: node move.mjs UNIO PROXY_URL AWS_PORT ID SECRET UNIO_PORT ID SECRET, in a folder with ca.crt.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { EventEmitter, once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";

import { IoT } from "@aws-sdk/client-iot";
import { IoTDataPlane } from "@aws-sdk/client-iot-data-plane";
import v1 from "aws-iot-device-sdk";
import v2 from "aws-iot-device-sdk-v2";

const [binary, proxyURL, ...sides] = process.argv.slice(2);
const [host, region, ca] = ["127.0.0.1", "eu-west-1", fs.readFileSync("ca.crt", "utf8")];
const [fleetSize, deltasBefore, deltasAfter, namedShadows] = [12, 40, 25, 105];

function side([port, accessKeyId, secretAccessKey]) {
  const settings = {
    region, endpoint: `https://${host}:${port}`, credentials: { accessKeyId, secretAccessKey },
    requestHandler: { httpsAgent: new https.Agent({ ca }) },
  };
  return { port: Number(port), settings, iot: new IoT(settings), data: new IoTDataPlane(settings) };
}
const [aws, unio] = [side(sides.slice(0, 3)), side(sides.slice(3))];

async function until(what, holds) {
  for (const end = Date.now() + 60_000; !(await holds()); await pause(20)) {
    assert(Date.now() < end, `still waiting: ${what}`);
  }
}

// The relays stand for the DNS name of the fleet's endpoint. The switch also ends its connections.
let current = aws;
const sockets = new Set();
for (const port of [443, 8883]) {
  net.createServer((device) => {
    const broker = net.connect(current.port, host);
    sockets.add(device);
    device.pipe(broker).pipe(device);
    for (const socket of [device, broker]) {
      socket.on("error", () => {}).on("close", () => [device, broker].forEach((s) => s.destroy()));
    }
  }).listen(port, host);
}

const migrate = (...flags) => migrateFrom(proxyURL, ...flags);

async function migrateFrom(endpoint, ...flags) {
  const { accessKeyId, secretAccessKey } = unio.settings.credentials;
  fs.writeFileSync("unio.env",
    `export AWS_ACCESS_KEY_ID=${accessKeyId}\nexport AWS_SECRET_ACCESS_KEY=${secretAccessKey}\n`);
  const env = { ...process.env, AWS_ACCESS_KEY_ID: "made-up", AWS_SECRET_ACCESS_KEY: "made-up" };
  const { stdout } = await promisify(execFile)(binary, [
    "migrate", "--from", "aws", "--region", region, "--endpoint-url", endpoint,
    "--to", unio.settings.endpoint, "--cafile", "ca.crt", "--key", "unio.env", ...flags,
  ], { env });
  console.log(stdout);
}

const own = "$aws/things/${iot:Connection.Thing.ThingName}/*";
const allow = (Action, ...resources) => ({
  Effect: "Allow", Action, Resource: resources.map((r) => `arn:aws:iot:${region}:123456789012:${r}`),
});
await aws.iot.createPolicy({
  policyName: "device",
  policyDocument: JSON.stringify({
    Version: "2012-10-17",
    Statement: [
      allow("iot:Connect", "client/${iot:Connection.Thing.ThingName}"),
      allow(["iot:Publish", "iot:Receive"], `topic/${own}`, "topic/ping/*"),
      allow("iot:Subscribe", `topicfilter/${own}`, "topicfilter/ping/*"),
    ],
  }),
});
await aws.iot.createThingGroup({ thingGroupName: "fleet" });
await aws.iot.attachPolicy({
  policyName: "device", target: `arn:aws:iot:${region}:123456789012:thinggroup/fleet`,
});

async function register(thingName) {
  const made = await aws.iot.createKeysAndCertificate({ setAsActive: true });
  await aws.iot.createThing({ thingName });
  await aws.iot.addThingToThingGroup({ thingName, thingGroupName: "fleet" });
  await aws.iot.attachThingPrincipal({ thingName, principal: made.certificateArn });
  return { cert: made.certificatePem, key: made.keyPair.PrivateKey };
}

// The first SDK drops a delta whose version is below one that it has seen.
async function startV1(device, { cert, key }) {
  const shadows = v1.thingShadow({
    host, clientId: device.name, caCert: Buffer.from(ca),
    clientCert: Buffer.from(cert), privateKey: Buffer.from(key),
    servername: "", // The SDK would name the host, but Node.js refuses an IP address as SNI.
  });
  shadows.on("error", () => {});
  await once(shadows, "connect");
  await new Promise((resolve) => shadows.register(device.name, {}, resolve));
  shadows.on("delta", (_, delta) => device.seen.add(delta.state.n));
  // The SDK subscribes again in order, so a ping shows that it is ready.
  shadows.on("message", (_, payload) => { device.readyAt = Number(payload); });
  shadows.subscribe(`ping/${device.name}`, { qos: 1 });
  // It sends the last version that it has heard of with each report.
  shadows.on("status", (_, status, __, response) => {
    if (status === "accepted") device.reported = response.state.reported;
  });
  device.report = (state) => shadows.update(device.name, { state });
}

async function startV2(device, { cert, key }, port) {
  const builder = v2.iot.AwsIotMqtt5ClientConfigBuilder
    .newDirectMqttBuilderWithMtlsFromMemory(host, cert, key).withCertificateAuthority(ca)
    .withConnectProperties({ clientId: device.name, keepAliveIntervalSeconds: 60 });
  const client = new v2.mqtt5.Mqtt5Client((port ? builder.withPort(port) : builder).build());
  client.start();
  await once(client, "connectionSuccess");
  const shadows = v2.iotshadow.IotShadowClientv2.newFromMqtt5(client, {
    maxRequestResponseSubscriptions: 4, maxStreamingSubscriptions: 1, operationTimeoutInSeconds: 5,
  });
  const deltas = shadows.createShadowDeltaUpdatedStream({ thingName: device.name });
  deltas.on("incomingPublish", (event) => device.seen.add(event.message.state.n));
  deltas.on("subscriptionStatus", ({ type }) => {
    const established = 0; // The SDK does not export its constant.
    if (type === established) device.readyAt = current.port;
  });
  deltas.open();
  // A report may fail at the switch, and the next one replaces it.
  device.report = (state) => shadows.updateShadow({ thingName: device.name, state })
    .then(() => { device.reported = state.reported; }, () => {});
}

const starts = [startV1, startV2, (device, pair) => startV2(device, pair, 443)];
const fleet = await Promise.all(Array.from({ length: fleetSize }, async (_, i) => {
  const device = { name: `device-${i}`, seen: new Set() };
  await starts[i % starts.length](device, await register(device.name));
  return device;
}));

const ready = () => Promise.all(fleet.map((device) => until(`${device.name} is ready`, async () => {
  await current.data.publish({ topic: `ping/${device.name}`, payload: `${current.port}` });
  return device.readyAt === current.port;
})));
const desire = (at, n) => Promise.all(fleet.map(({ name }) => at.data.updateThingShadow({
  thingName: name, payload: JSON.stringify({ state: { desired: { n } } }),
})));
const seen = (n) => Promise.all(fleet.map((d) => until(`${d.name} sees ${n}`, () => d.seen.has(n))));

await ready();
let reports = 0;
setInterval(() => fleet.forEach((d) => d.report({ reported: { uptime: reports++ } })), 200);
let n = 0;
const backend = (async () => {
  for (; n < deltasBefore; await pause(50)) await desire(aws, ++n);
})();
await migrate("--check");
await migrate();
await backend;
await seen(n);
await migrate("--only", "shadows,retained");
// The devices get versions here that the last copy does not have.
for (let i = 0; i < 10; i++) await desire(aws, ++n);
await seen(n);

current = unio;
sockets.forEach((socket) => socket.destroy());
await ready();
// The backend has not moved yet, so only the next copy brings this change to the devices.
await desire(aws, ++n);
await migrate("--only", "shadows");
await seen(n);

// A copy that brings only a higher version has no delta from which a device could learn it.
await Promise.all(fleet.map((d) => unio.data.updateThingShadow({
  thingName: d.name, payload: JSON.stringify({ state: { reported: { n } } }),
})));
await Promise.all(fleet.map(async ({ name }) => {
  const versionAt = async (at) =>
    JSON.parse(Buffer.from((await at.data.getThingShadow({ thingName: name })).payload)).version;
  const goal = await versionAt(unio) + 200;
  for (let version = await versionAt(aws); version < goal; version++) {
    await aws.data.updateThingShadow({ thingName: name, payload: JSON.stringify({ state: {} }) });
  }
}));
await migrate("--only", "shadows");
const since = reports;
await Promise.all(fleet.map((d) => until(`${d.name} reports`, () => d.reported?.uptime >= since)));

// One run is held up after it has read a command, and a later run brings the next command first.
const [door] = fleet;
const command = (value) => aws.data.updateThingShadow({
  thingName: door.name, payload: JSON.stringify({ state: { desired: { n: value } } }),
});
const [held, released] = [new EventEmitter(), new EventEmitter()];
let isHolding = true;
const source = http.createServer((request, response) => {
  const { method, headers, url } = request;
  request.pipe(http.request(proxyURL + url, { method, headers }, async (answer) => {
    const body = await text(answer);
    if (isHolding && answer.statusCode === 200 && url === `/things/${door.name}/shadow`) {
      held.emit("done");
      await once(released, "done");
    }
    // The stand-in for AWS has no settings for MQTT 5.0, so they are added here.
    const properties = '"thingTypeProperties":{';
    const settings = '"mqtt5Configuration":{"propagatingAttributes":[{"userPropertyKey":"a"}]},';
    delete answer.headers["content-length"];
    response.writeHead(answer.statusCode, answer.headers);
    response.end(body.replaceAll(properties, properties + settings));
  }));
}).listen(0, host);
await once(source, "listening");
const sourceURL = `http://${host}:${source.address().port}`;
await command("open");
const earlierRun = migrateFrom(sourceURL, "--only", "shadows");
await once(held, "done");
await command("locked");
await migrate("--only", "shadows");
await until("the door is locked", () => door.seen.has("locked"));
isHolding = false;
released.emit("done");
await earlierRun;
const { payload } = await unio.data.getThingShadow({ thingName: door.name });
assert.equal(JSON.parse(Buffer.from(payload)).state.desired.n, "locked");

const first = n + 1;
for (let i = 0; i < deltasAfter; i++) await desire(unio, ++n);
for (let i = first; i <= n; i++) await seen(i);
assert(!door.seen.has("open"), "the door has got the older command");

// A thing type with settings for MQTT 5.0 moves with its things, and so do many named shadows.
const thingTypeProperties = { thingTypeDescription: "a gateway" };
await aws.iot.createThingType({ thingTypeName: "gateway", thingTypeProperties });
await aws.iot.createThing({ thingName: "gateway-1", thingTypeName: "gateway" });
const shadowNames = Array.from({ length: namedShadows }, (_, i) => `port-${i}`);
for (const shadowName of shadowNames) {
  const state = { reported: { shadowName } };
  await aws.data.updateThingShadow({
    thingName: "gateway-1", shadowName, payload: JSON.stringify({ state }),
  });
}
await assert.rejects(migrateFrom(sourceURL), { stdout: /Left.*mqtt5Configuration of gateway/ });
assert.equal((await unio.iot.describeThing({ thingName: "gateway-1" })).thingTypeName, "gateway");
for (const shadowName of shadowNames) {
  const moved = await unio.data.getThingShadow({ thingName: "gateway-1", shadowName });
  assert.deepEqual(JSON.parse(Buffer.from(moved.payload)).state.reported, { shadowName });
}
console.log(`${fleetSize} devices have seen all ${deltasAfter} deltas after the switch`);
process.exit(0);
