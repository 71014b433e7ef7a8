// Package broker is the engine of an MQTT broker, for Go programs that embed one. It speaks MQTT
// 3.1, 3.1.1 and 5.0, and it handles connections, sessions, subscriptions, retained messages and
// wills.
//
// Most programs need these ten names:
//
//   - [New] makes a [Broker] from [Options].
//   - [Broker.Serve] accepts the clients of a listener, and [Broker.Shutdown] ends everything.
//   - [Broker.Publish] and [Broker.Subscribe] send and receive messages inside the process.
//   - An [AuthenticatorFunc] checks logins, an [Authorizer] topics, and [Events] report the rest.
//
// This is a complete broker, which keeps everything in memory and accepts every client:
//
//	b, err := broker.New(broker.Options{})
//	l, err := net.Listen("tcp", "127.0.0.1:1883")
//	err = b.Serve(l)
//
// The package reads no configuration file, writes no log, and has no access rules. Your program
// supplies what it needs of these in [Options]. If you would rather configure them, embed package
// unio, at the root of the module: it is the whole server, and accepts the same hooks.
//
// # Common tasks
//
// Each of these has an example. docs/guides/embedding.md goes through them in the same order.
//
//  1. Start and stop: [New], [Broker.Serve] and [Broker.Shutdown].
//  2. Serve a listener of your own: [Broker.ServeListener] takes any [net.Listener], with
//     [ListenerOptions].
//  3. Serve WebSocket: pass a listener of package broker/mqttws to [Broker.Serve].
//  4. Serve TLS: pass a listener of crypto/tls to [Broker.Serve].
//  5. Check passwords: [AuthenticatorFunc]. Implement [Authenticator] only if you also need the
//     enhanced authentication of MQTT 5.0.
//  6. Decide who may use which topics: [Authorizer].
//  7. Publish and subscribe inside the process: [Broker.Publish], and [Broker.Subscribe] or
//     [Broker.Consume].
//  8. React to connects and messages: [Events] report what has happened, an [Interceptor] changes
//     or refuses incoming messages, and a [DeliveryFunc] changes or drops outgoing ones.
//  9. Keep sessions and messages across restarts: set Options.Store to a store of package
//     store/disk.
//  10. Log and export metrics: [Events] and [Broker.Stats].
//
// # Inspecting and managing a broker
//
// [Broker.Sessions] lists the clients, [Broker.Retained] the retained messages, and
// [Broker.Filters] the subscriptions. [Broker.Trace] reports each packet of selected clients, and
// [Broker.Tap] copies the messages that are published. [Broker.Disconnect] disconnects a client,
// and [Session.SendDirect] sends it a message and waits for its answer.
// [Broker.Reconfigure] replaces the limits and hooks of a running broker, and [Broker.Recheck]
// applies changed access rules to the clients that are already connected.
//
// # Durability
//
// The broker sends an acknowledgement only after the store has reported that the acknowledged
// change is durable. The messages of many packets share one transaction.
//
// # Which hooks may block
//
// An Authenticator runs in a separate goroutine for each client, and may block. So may an
// Interceptor that is [Blocking]. All other hooks and events may be called on an event loop, which
// serves many clients, so they must return at once. An Authorizer, a DeliveryFunc, and the events
// Denied, Dropped, Sent and Panicked must not call the broker either, because the lock of a
// connection may be held. If a hook panics, the broker closes at most one connection, and reports
// the panic.
//
// # Plumbing
//
// Most other exported names exist because the features of package unio are built on this package's
// public API. They may change in any release, and a program that embeds a broker can ignore
// them:
//
//   - Clustering: [Broker.InCluster], [Broker.RunOnOne] and [Broker.Shards]. The names by which the
//     engine and the cluster meet are marked as deprecated.
//   - Bridges: [Link], [Peer] and [Broker.OpenLink].
//   - Tenants, rate limits and quotas: [Tenant], [Limiter], [Allowance], [Quota], [Cap], [Use] and
//     [Account].
//   - Device services and remote ACLs: [Service] and [Consultant].
//   - Reading streams and queues: [FeedSource], [FeedRequest], [Feed], [FeedReader] and [FeedPage].
//   - OpenTelemetry spans: [Follower], [Journey] and [Passage].
//   - The server's own transports: [LayeredConn], [SocketListener], [Broker.AdmitAddress],
//     [Broker.Refuse], and the fields Admitted, Proxied and Harmless of [ListenerOptions].
//   - The server's memory limit: [Broker.SetRoom] and [Broker.SetShort].
//   - The server's start in two steps: [Make] and [Broker.Start]. [New] does both.
package broker
