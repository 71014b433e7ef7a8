// AWS's SDKs, unmodified, against a broker with things. It prints "ok" and ends.
// Usage: node things.mjs SCENARIO CA_FILE MQTT_PORT WEBSOCKET_PORT API_PORT, with a key in
// AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import { setTimeout as pause } from "node:timers/promises";

import { IoT } from "@aws-sdk/client-iot";
import { IoTDataPlane } from "@aws-sdk/client-iot-data-plane";
import { IoTJobsDataPlane } from "@aws-sdk/client-iot-jobs-data-plane";
import v1 from "aws-iot-device-sdk";
import v2 from "aws-iot-device-sdk-v2";
import mqttjs from "mqtt";

const [scenario, caFile, ...ports] = process.argv.slice(2);
const [port, wsPort, apiPort] = ports.map(Number);
const [host, region, ca] = ["127.0.0.1", "eu-west-1", fs.readFileSync(caFile, "utf8")];
const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = process.env;
const settings = {
  region, endpoint: `https://${host}:${apiPort}`, credentials: { accessKeyId, secretAccessKey },
  requestHandler: { httpsAgent: new https.Agent({ ca }) },
};
const [iot, data, jobsData] = [IoT, IoTDataPlane, IoTJobsDataPlane].map((C) => new C(settings));
const arn = (resource) => `arn:aws:iot:${region}:123456789012:${resource}`;
const own = "$aws/things/${iot:Connection.Thing.ThingName}/*";
const text = (bytes) => Buffer.from(bytes).toString();
const requests = {
  maxRequestResponseSubscriptions: 6, maxStreamingSubscriptions: 2, operationTimeoutInSeconds: 30,
};

async function createPolicy(policyName, allowed) {
  const Statement = Object.entries(allowed).map(([Action, resources]) =>
    ({ Effect: "Allow", Action, Resource: resources.map(arn) }));
  const policyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
  await iot.createPolicy({ policyName, policyDocument });
}

await createPolicy("device", {
  "iot:Connect": ["client/${iot:Connection.Thing.ThingName}"],
  "iot:Publish": [`topic/${own}`],
  "iot:Subscribe": [`topicfilter/${own}`, "topicfilter/a b/#"],
  "iot:Receive": [`topic/${own}`, "topic/a b/*"],
});

// certificate returns a new certificate with a policy, attached to a new thing if it gets a name.
async function certificate(policyName, thingName) {
  const made = await iot.createKeysAndCertificate({ setAsActive: true });
  await iot.attachPolicy({ policyName, target: made.certificateArn });
  if (thingName) {
    await iot.createThing({ thingName });
    await iot.attachThingPrincipal({ thingName, principal: made.certificateArn });
  }
  return { id: made.certificateId, cert: made.certificatePem, key: made.keyPair.PrivateKey };
}

async function until(what, holds) {
  for (const end = Date.now() + 30_000; !(await holds()); await pause(20)) {
    assert(Date.now() < end, `still waiting: ${what}`);
  }
}

const createJob = (jobId, thingName) => iot.createJob({
  jobId, targets: [arn(`thing/${thingName}`)], document: '{"operation": "blink"}',
});

async function completed(jobId) {
  await until(jobId, async () => (await iot.describeJob({ jobId })).job.status === "COMPLETED");
  const { job } = await iot.describeJob({ jobId });
  assert.equal(job.jobProcessDetails.numberOfSucceededThings, 1);
}

const desire = (thingName, desired) =>
  data.updateThingShadow({ thingName, payload: JSON.stringify({ state: { desired } }) });

async function connect5(builder, clientId) {
  const c = new v2.mqtt5.Mqtt5Client(builder.withCertificateAuthority(ca)
    .withConnectProperties({ clientId, keepAliveIntervalSeconds: 60 }).build());
  c.start();
  await Promise.race([
    once(c, "connectionSuccess"),
    once(c, "connectionFailure").then(([e]) => {
      c.stop(); // or it retries
      throw e.error;
    }),
  ]);
  return c;
}

const builders = v2.iot.AwsIotMqtt5ClientConfigBuilder;
const withCertificate = ({ cert, key }, clientId) => connect5(
  builders.newDirectMqttBuilderWithMtlsFromMemory(host, cert, key).withPort(port), clientId);

function withSignature(secret, clientId) {
  process.env.AWS_SECRET_ACCESS_KEY = secret; // the environment is first in the SDK's chain
  return connect5(builders.newWebsocketMqttBuilderWithSigv4Auth(host, { region }).withPort(wsPort),
    clientId);
}

async function connect311(builder, at, clientId) {
  const c = new v2.mqtt.MqttClient().new_connection(builder.with_certificate_authority(ca)
    .with_endpoint(host).with_port(at).with_client_id(clientId).build());
  await c.connect();
  return c;
}

const has = (name, value) => (e) => e.modeledError?.[name] === value;

// next returns the first event of a stream after cause.
async function next(stream, cause) {
  stream.open();
  await once(stream, "subscriptionStatus");
  const [[event]] = await Promise.all([once(stream, "incomingPublish"), cause()]);
  return event.message;
}

// work uses shadows and jobs with the clients of aws-iot-device-sdk-v2.
async function work(thingName, from, connection) {
  const shadows = v2.iotshadow.IotShadowClientv2[from](connection, requests);
  await assert.rejects(shadows.getShadow({ thingName }), has("code", 404));
  const delta = await next(shadows.createShadowDeltaUpdatedStream({ thingName }),
    () => desire(thingName, { on: true }));
  assert.deepEqual([delta.state, delta.version], [{ on: true }, 1]);
  const update = { thingName, state: { reported: delta.state }, version: 1 };
  assert.equal((await shadows.updateShadow(update)).version, 2);
  await assert.rejects(shadows.updateShadow(update), has("code", 409));
  await shadows.updateNamedShadow({ ...update, shadowName: "light", version: undefined });
  assert.deepEqual((await data.listNamedShadowsForThing({ thingName })).results, ["light"]);
  await shadows.deleteNamedShadow({ thingName, shadowName: "light" });

  const jobs = v2.iotjobs.IotJobsClientv2[from](connection, requests);
  const jobId = `for-${thingName}`;
  const { execution } = await next(jobs.createNextJobExecutionChangedStream({ thingName }),
    () => createJob(jobId, thingName));
  assert.deepEqual([execution.jobId, execution.jobDocument], [jobId, { operation: "blink" }]);
  assert.equal((await jobs.getPendingJobExecutions({ thingName })).queuedJobs.length, 1);
  const started = await jobs.startNextPendingJobExecution({ thingName });
  const done = { thingName, jobId, status: "SUCCEEDED" };
  await assert.rejects(jobs.updateJobExecution({ ...done, expectedVersion: 9 }),
    has("code", "VersionMismatch"));
  await jobs.updateJobExecution({ ...done, expectedVersion: started.execution.versionNumber });
  await completed(jobId);
}

async function plain({ cert, key }, clientId, filter) {
  const c = await mqttjs.connectAsync(`mqtts://${host}:${port}`,
    { ca, cert, key, clientId, protocolVersion: 5, reconnectPeriod: 0 });
  await c.subscribeAsync(filter, { qos: 1 });
  return c;
}

const scenarios = {
  async http() {
    const thingName = "lamp:1";
    const lamp = await certificate("device", thingName);
    const device = await plain(lamp, thingName, "a b/#");
    const [[topic, payload, packet]] = await Promise.all([once(device, "message"), data.publish({
      topic: "a b/c", qos: 1, payload: "hello", userProperties: '[{"k": "v"}]', contentType: "text/x",
    })]);
    assert.deepEqual([topic, text(payload), packet.properties.userProperties.k], ["a b/c", "hello", "v"]);
    await data.publish({ topic: "ä/%2F", qos: 1, retain: true, payload: "kept" });
    assert.equal(text((await data.getRetainedMessage({ topic: "ä/%2F" })).payload), "kept");
    assert.equal((await data.listRetainedMessages({})).retainedTopics[0].topic, "ä/%2F");

    await desire(thingName, { level: 3 });
    const queryString = "shadow.desired.level:[1 TO 5] connectivity.connected:true";
    assert.deepEqual((await iot.searchIndex({ queryString })).things.map((t) => t.thingName), [thingName]);

    await createJob("blink", thingName);
    await until("the execution",
      async () => (await jobsData.getPendingJobExecutions({ thingName })).queuedJobs.length);
    assert.equal((await iot.listJobExecutionsForThing({ thingName })).executionSummaries.length, 1);
    const { execution } = await jobsData.startNextPendingJobExecution({ thingName });
    assert.equal(JSON.parse(execution.jobDocument).operation, "blink");
    await jobsData.updateJobExecution({ thingName, jobId: "blink", status: "SUCCEEDED" });
    await completed("blink");

    const fails = (promise, name) => assert.rejects(promise, { name });
    const clientId = thingName;
    const [[, command]] = await Promise.all([once(device, "message"),
      data.sendDirectMessage({ clientId, topic: "a b/direct", payload: "blink", confirmation: true })]);
    assert.equal(text(command), "blink");
    await fails(data.sendDirectMessage({ clientId, topic: "not allowed" }), "ForbiddenException");
    await fails(data.sendDirectMessage({ clientId: "none", topic: "a" }), "ResourceNotFoundException");
    const connection = await data.getConnection({ clientId, includeSocketInformation: true });
    assert.deepEqual([connection.connected, connection.sourceIp, connection.targetPort], [true, host, port]);
    assert.equal((await data.getConnection({ clientId: "none" })).connected, false);
    await device.subscribeAsync("a b/#", { qos: 0 });
    assert.deepEqual((await data.listSubscriptions({ clientId })).subscriptions, [{ topicFilter: "a b/#", qos: 0 }]);
    const connectivity = await iot.getThingConnectivityData({ thingName });
    assert.deepEqual([connectivity.connected, connectivity.sourceIp], [true, undefined]);
    assert(Math.abs(connectivity.timestamp - connection.connectedSince) < 2);
    await fails(iot.describeThing({ thingName: "none" }), "ResourceNotFoundException");
    await fails(iot.listAuthorizers({}), "UnknownOperationException");
    const wrong = new IoT({ ...settings, credentials: { accessKeyId, secretAccessKey: "wrong" } });
    await fails(wrong.listThings({}), "ForbiddenException");
    await Promise.all([
      once(device, "disconnect"), iot.updateCertificate({ certificateId: lamp.id, newStatus: "REVOKED" }),
    ]);
  },

  async v2() {
    await work("five", "newFromMqtt5", await withCertificate(await certificate("device", "five"), "five"));
    const old = v2.iot.AwsIotMqttConnectionConfigBuilder;
    const { cert, key } = await certificate("device", "three");
    await work("three", "newFromMqtt311", await connect311(old.new_mtls_builder(cert, key), port, "three"));

    for (const thingName of ["signed5", "signed3"]) await iot.createThing({ thingName });
    await work("signed5", "newFromMqtt5", await withSignature(secretAccessKey, "backend"));
    const signing = old.new_builder_for_websocket().with_credentials(region, accessKeyId, secretAccessKey);
    await work("signed3", "newFromMqtt311", await connect311(signing, wsPort, "backend3"));
    await assert.rejects(withSignature("wrong", "thief"));
  },

  async v1() {
    const thingName = "old";
    const { cert, key } = await certificate("device", thingName);
    const options = {
      host, port, region, clientId: thingName, caCert: Buffer.from(ca),
      clientCert: Buffer.from(cert), privateKey: Buffer.from(key),
      servername: "", // The SDK would name the host, but Node.js refuses an IP address as SNI.
    };
    const shadows = v1.thingShadow(options);
    await once(shadows, "connect");
    await new Promise((resolve) => shadows.register(thingName, {}, resolve));
    const [[, delta]] = await Promise.all([once(shadows, "delta"), desire(thingName, { on: true })]);
    shadows.update(thingName, { state: { reported: delta.state } });
    assert.equal((await once(shadows, "status"))[1], "accepted");
    await new Promise((resolve) => shadows.end(true, resolve));

    const jobs = v1.jobs(options);
    await once(jobs, "connect");
    jobs.subscribeToJobs(thingName, "blink", (_, job) => job.inProgress({ step: "1" }, () => job.succeeded()));
    jobs.startJobNotifications(thingName);
    await createJob("blink", thingName);
    await completed("blink");

    const signed = v1.device({
      host, port: wsPort, region, clientId: "backend", protocol: "wss", accessKeyId,
      secretKey: secretAccessKey, sessionToken: "made-up", websocketOptions: { ca },
    });
    await once(signed, "connect");
    await new Promise((resolve) => signed.subscribe("$aws/things/+/shadow/update/delta", {}, resolve));
    await Promise.all([once(signed, "message"), desire(thingName, { on: false })]);
  },

  async provision() {
    const topics = ["$aws/certificates/*", "$aws/provisioning-templates/fleet/*"];
    await createPolicy("claim", {
      "iot:Connect": ["*"], "iot:Publish": topics.map((t) => `topic/${t}`),
      "iot:Receive": ["*"], "iot:Subscribe": ["*"],
    });
    const asked = [];
    const hook = http.createServer(async (request, response) => {
      asked.push(JSON.parse(Buffer.concat(await request.toArray())));
      const allowProvisioning = asked.at(-1).parameters.Serial !== "stolen";
      response.end(JSON.stringify({ allowProvisioning, parameterOverrides: { Site: "berlin" } }));
    }).listen(0, host);
    await once(hook, "listening");
    await iot.createProvisioningTemplate({
      templateName: "fleet", enabled: true, provisioningRoleArn: "arn:aws:iam::123456789012:role/any",
      preProvisioningHook: { targetArn: `http://${host}:${hook.address().port}/hook` },
      templateBody: JSON.stringify({
        Parameters: { Serial: { Type: "String" }, Site: { Type: "String" } },
        DeviceConfiguration: { site: { Ref: "Site" } },
        Resources: {
          thing: {
            Type: "AWS::IoT::Thing",
            Properties: { ThingName: { "Fn::Join": ["-", ["lamp", { Ref: "Serial" }]] } },
          },
          certificate: {
            Type: "AWS::IoT::Certificate",
            Properties: { CertificateId: { Ref: "AWS::IoT::Certificate::Id" }, Status: "Active" },
          },
          policy: { Type: "AWS::IoT::Policy", Properties: { PolicyName: "device" } },
        },
      }),
    });
    const claim = await certificate("claim");
    const second = await plain(claim, "second", "$aws/#");
    const seen = [];
    second.on("message", (topic) => seen.push(topic));

    const identity = v2.iotidentity.IotIdentityClientv2.newFromMqtt5(
      await withCertificate(claim, "first"), requests);
    const made = await identity.createKeysAndCertificate({});
    const mine = { cert: made.certificatePem, key: made.privateKey };
    await assert.rejects(withCertificate(mine, "lamp-7"));
    const register = (Serial, certificateOwnershipToken = made.certificateOwnershipToken) =>
      identity.registerThing({ templateName: "fleet", certificateOwnershipToken, parameters: { Serial } });
    const refused = (promise, code) => assert.rejects(promise, has("errorCode", code));
    await refused(register("stolen"), "AccessDenied");
    await refused(register("7", `${made.certificateId}.guess`), "InvalidCertificateOwnershipToken");
    const { thingName, deviceConfiguration } = await register("7");
    assert.deepEqual([thingName, deviceConfiguration], ["lamp-7", { site: "berlin" }]);
    assert.equal(asked.at(-1).claimCertificateId, claim.id);
    await refused(register("8"), "InvalidCertificateOwnershipToken");
    await work(thingName, "newFromMqtt5", await withCertificate(mine, thingName));

    await until("the end of the job is seen", () => seen.includes("$aws/events/job/for-lamp-7/completed"));
    assert.deepEqual(seen.filter((topic) => /^\$aws\/(certificates|provisioning)/.test(topic)), []);
  },
};

await scenarios[scenario]();
console.log("ok");
process.exit(0);
