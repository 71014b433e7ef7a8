// A device for unio advise. It runs until it is killed.
// Usage: node advise.mjs CLIENT PORT FOLDER, where the folder has ca.crt, lamp.crt and lamp.key.
import fs from "node:fs";

const [client, port, folder] = process.argv.slice(2);
const [ca, cert, key] = ["ca.crt", "lamp.crt", "lamp.key"].map((f) => `${folder}/${f}`);
const host = "127.0.0.1";
const thingName = "lamp";

// The advisor hangs up in the middle of requests.
process.on("unhandledRejection", (e) => console.log("rejected:", e.message));

// keep keeps a client and the process alive, also after errors.
function keep(c) {
  c.on("error", (e) => console.log("error:", e.message));
  setInterval(() => c, 60_000);
}

// v2 returns a client of aws-iot-device-sdk-v2 for MQTT 5.0.
async function v2(configure) {
  const { iot, mqtt5 } = await import("aws-iot-device-sdk-v2");
  const builder = iot.AwsIotMqtt5ClientConfigBuilder
    .newDirectMqttBuilderWithMtlsFromPath(host, cert, key)
    .withCertificateAuthorityFromPath(undefined, ca)
    .withPort(Number(port))
    .withSessionBehavior(mqtt5.ClientSessionBehavior.RejoinPostSuccess)
    .withConnectProperties({
      clientId: thingName, keepAliveIntervalSeconds: 60, sessionExpiryIntervalSeconds: 3600,
    })
    .withMinReconnectDelayMs(10)
    .withMaxReconnectDelayMs(50);
  configure?.(builder, mqtt5);
  const c = new mqtt5.Mqtt5Client(builder.build());
  keep(c);
  return c;
}

// work subscribes, publishes, follows the shadow and does jobs, in each new session.
async function work() {
  const { iotjobs, iotshadow } = await import("aws-iot-device-sdk-v2");
  const c = await v2();
  const shadows = iotshadow.IotShadowClient.newFromMqtt5Client(c);
  const jobs = iotjobs.IotJobsClient.newFromMqtt5Client(c);
  c.on("connectionSuccess", ({ settings }) => {
    if (settings.rejoinedSession) return;
    c.subscribe({ subscriptions: [{ topicFilter: "commands/#", qos: 1 }] });
    c.publish({ topicName: "state", qos: 1, payload: "on" });
    shadows.subscribeToShadowDeltaUpdatedEvents({ thingName }, 1, (_, delta) =>
      shadows.publishUpdateShadow({ thingName, state: { reported: delta.state } }, 1));
    jobs.subscribeToStartNextPendingJobExecutionAccepted({ thingName }, 1, (_, { execution }) =>
      execution && jobs.publishUpdateJobExecution({
        thingName,
        jobId: execution.jobId,
        expectedVersion: execution.versionNumber,
        status: execution.jobDocument.operation === "blink" ? "SUCCEEDED" : "REJECTED",
      }, 1));
    jobs.subscribeToNextJobExecutionChangedEvents({ thingName }, 1, () =>
      jobs.publishStartNextPendingJobExecution({ thingName }, 1));
  });
  return c;
}

// mqttjs starts MQTT.js with MQTT 3.1.1.
async function mqttjs(rejectUnauthorized) {
  const { default: mqtt } = await import("mqtt");
  const c = mqtt.connect(`mqtts://${host}:${port}`, {
    ca: fs.readFileSync(ca), rejectUnauthorized, reconnectPeriod: 20,
  });
  keep(c);
  c.subscribe("commands/#", { qos: 1 });
}

const clients = {
  v2: async () => (await work()).start(),
  "v2-ping": async () => (await v2((b) => b
    .withConnectProperties({ clientId: thingName, keepAliveIntervalSeconds: 1 })
    .withPingTimeoutMs(200))).start(),
  "v2-backoff": async () => (await v2((b, mqtt5) => b
    .withRetryJitterMode(mqtt5.RetryJitterType.None)
    .withMinReconnectDelayMs(40)
    .withMaxReconnectDelayMs(10_000)
    .withMinConnectedTimeToResetReconnectDelayMs(1)
    .withConnackTimeoutMs(250))).start(),
  "v2-3.1.1": async () => {
    const { iot, mqtt } = await import("aws-iot-device-sdk-v2");
    const config = iot.AwsIotMqttConnectionConfigBuilder.new_mtls_builder_from_path(cert, key)
      .with_certificate_authority_from_path(undefined, ca)
      .with_endpoint(host)
      .with_port(Number(port))
      .with_client_id(thingName)
      .with_clean_session(false)
      .with_reconnect_min_sec(1)
      .with_reconnect_max_sec(1)
      .build();
    const c = new mqtt.MqttClient().new_connection(config);
    const begin = () => {
      c.subscribe("commands/#", 1);
      c.publish("state", "on", 1);
    };
    keep(c);
    c.on("resume", (_, sessionPresent) => sessionPresent || begin());
    await c.connect();
    begin();
  },
  mqttjs: () => mqttjs(true),
  "mqttjs-unverified": () => mqttjs(false),
};
await clients[client]();
