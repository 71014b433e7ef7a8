// Package bench puts load on an MQTT broker and measures it. It reports rates, latencies, the CPU
// time and the memory that the broker used, and whether every message arrived once and in order.
// The command "unio bench" runs this package, and only adds the flags.
//
//	report, err := bench.Run(ctx, bench.Options{
//		Scenario: bench.OneToOne, Broker: "127.0.0.1:1883", For: 10 * time.Second,
//	}, os.Stderr)
//
// The package often runs on the same machine as the broker, so it must use little CPU time itself.
// A connection has at most one goroutine, which reads. Packets are encoded once and then changed in
// place. A window of messages is one write. No memory is allocated per message.
//
// Without a rate, a publisher sends at full speed: the goroutine that sees the end of a window
// writes the next one. With a fixed rate, one goroutine, the pacer, writes for all publishers. It
// follows a schedule, and latency counts from the scheduled time of a message. So the latency
// includes the time for which a slow broker delayed the sending (otherwise the figures would suffer
// from "coordinated omission").
//
// A payload of 8 bytes or more begins with the number of its publisher and a sequence number. By
// these the package finds lost, repeated and reordered messages.
//
// If a connection is lost, the run ends with an error. Only the scenario reconnect repeats an
// attempt to connect. The package does not start brokers.
//
// Run starts these goroutines: a reader for each connection that receives packets, the pacer, and
// one that prints the progress and ends the run if nothing happens any more. Run waits for all of
// them before it returns.
package bench
