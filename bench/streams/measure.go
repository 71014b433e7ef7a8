package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// during returns a function that reports true for some time from now.
func during(d time.Duration) func() bool {
	end := time.Now().Add(d)
	return func() bool { return time.Now().Before(end) }
}

// besideNATS compares the CPU time of appending and of replaying.
func besideNATS(ctx context.Context, s *settings) error {
	var u unio
	var j jetStream
	defer u.remove()
	defer j.remove()
	if err := errors.Join(u.start(ctx, s, ""), j.start(ctx, s)); err != nil {
		return err
	}
	defer j.conn.Close()
	length := cmp.Or(s.time, 20*time.Second)
	fmt.Println("| | Unio, CPU us | NATS, CPU us | Ratio | Unio, messages/s | NATS, messages/s |")
	fmt.Println("|---|--:|--:|--:|--:|--:|")
	compare := func(what string, ours, theirs func() (int64, error)) (int64, error) {
		a, errOurs := u.measure(ours)
		b, errTheirs := j.measure(theirs)
		fmt.Printf("| %s | %.2f | %.2f | %.2f | %.0f | %.0f |\n", what, a.microseconds(),
			b.microseconds(), a.microseconds()/b.microseconds(), a.rate(), b.rate())
		return min(a.messages, b.messages), errors.Join(errOurs, errTheirs)
	}
	n, err := compare("Append",
		func() (int64, error) { return u.append(ctx, 1, 1, during(length)) },
		func() (int64, error) { return j.append(ctx, during(length)) })
	if err != nil {
		return err
	}
	type replayer func(ctx context.Context, qos byte, n int64) error
	repeat := func(replay replayer, qos byte) func() (int64, error) {
		return func() (sum int64, err error) {
			for more := during(length / 2); err == nil && more(); sum += n {
				err = replay(ctx, qos, n)
			}
			return sum, err
		}
	}
	_, errPlain := compare("Replay", repeat(u.replay, 0), repeat(j.replay, 0))
	_, errAcknowledged := compare("Replay, acknowledged", repeat(u.replay, 1), repeat(j.replay, 1))
	return errors.Join(errPlain, errAcknowledged)
}

// bySize measures seeks and the heap in a stream as it grows tenfold.
func bySize(ctx context.Context, s *settings) error {
	return sizeRows(ctx, s, new(unio), "", 0, s.large/10, s.large)
}

// ofHistory is like bySize. The broker collects garbage eagerly, so that its heap is the live one.
func ofHistory(ctx context.Context, s *settings) error {
	return sizeRows(ctx, s, &unio{env: []string{"GOGC=10"}}, "keep = 400", 0, s.large/5)
}

// sizeRows prints a row for each size of one stream, which has 10,000 topics.
func sizeRows(ctx context.Context, s *settings, u *unio, keys string, sizes ...int) error {
	fmt.Println("| Messages | Seek, median ms | Seek, slowest ms | Heap, MB |\n|--:|--:|--:|--:|")
	defer u.remove()
	if err := u.start(ctx, s, "max_bytes = '100G'\n"+keys); err != nil {
		return err
	}
	has := 0
	for _, size := range sizes {
		if err := u.appendMany(ctx, size-has, 100); err != nil {
			return err
		}
		has = size
		heap, err := u.heap(ctx, 30*time.Second)
		if err != nil {
			return err
		}
		seeks, err := u.seeks(ctx)
		if err != nil {
			return err
		}
		fmt.Printf("| %d | %.1f | %.1f | %.1f |\n", size,
			seeks[len(seeks)/2].Seconds()*1e3, seeks[len(seeks)-1].Seconds()*1e3, heap/1e6)
	}
	return nil
}

// seeks returns the sorted times of requests for the first message after a random time.
func (u *unio) seeks(ctx context.Context) (all []time.Duration, _ error) {
	status, err := u.status(ctx)
	if err != nil {
		return nil, err
	}
	for range 200 {
		at := status.Oldest.Add(rand.N(status.Newest.Sub(status.Oldest) + 1))
		query := url.Values{"from": {at.Format(time.RFC3339Nano)}, "limit": {"1"}}
		began := time.Now()
		body, err := u.admin.Open(ctx, "GET", "/streams/s/messages", query, nil)
		if err != nil {
			return nil, err
		}
		n, err := io.Copy(io.Discard, body)
		if err := errors.Join(err, body.Close()); err != nil {
			return nil, err
		}
		if n == 0 && status.Messages > 0 {
			return nil, fmt.Errorf("no message follows %v", at)
		}
		all = append(all, time.Since(began))
	}
	slices.Sort(all)
	return all, nil
}

// underEndlessLoad appends to a full stream as fast as possible.
func underEndlessLoad(ctx context.Context, s *settings) error {
	var u unio
	defer u.remove()
	const maxBytes = 500_000_000
	if err := u.start(ctx, s, fmt.Sprint("max_bytes = ", maxBytes)); err != nil {
		return err
	}
	if err := u.appendMany(ctx, maxBytes/(payloadBytes+50), 1); err != nil {
		return err
	}
	length, done := cmp.Or(s.time, time.Minute), make(chan error, 1)
	go func() {
		n, err := u.append(ctx, 20, 1, during(length))
		fmt.Printf("%.0f messages/s\n", float64(n)/length.Seconds())
		done <- err
	}()
	fmt.Println("| Stream, % of max_bytes | Folder, % of max_bytes | Heap, MB |\n|--:|--:|--:|")
	for range 10 {
		heap, errHeap := u.heap(ctx, length/11)
		status, errStatus := u.status(ctx)
		if err := errors.Join(errHeap, errStatus); err != nil {
			return err
		}
		fmt.Printf("| %.0f | %.0f | %.1f |\n", 100*float64(status.Bytes)/maxBytes,
			100*float64(u.diskBytes())/maxBytes, heap/1e6)
	}
	return <-done
}

// atHome measures what a full history of 300 topics writes at 5 messages a second.
func atHome(ctx context.Context, s *settings) error {
	var u unio
	defer u.remove()
	const topics, keep, period = 300, 100, time.Second / 5
	if err := u.start(ctx, s, fmt.Sprint("store_full = 'drop'\nkeep = ", keep)); err != nil {
		return err
	}
	if err := u.appendMany(ctx, 2*topics*keep, topics/publishers); err != nil {
		return err
	}
	c, err := u.connect(ctx, "zigbee2mqtt", nil)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	clock.Sleep(ctx, 30*time.Second) // The broker trims what the filling has left.
	before, err := u.written()
	if err != nil {
		return err
	}
	length := cmp.Or(s.time, 10*time.Minute)
	for more := during(length); more(); clock.Sleep(ctx, clock.UntilBeat(time.Now(), period)) {
		topic := fmt.Appendf(nil, "plant/%d", rand.N(topics))
		p := mqtt.Publish{Topic: topic, Payload: newPayload()}
		if _, err := c.Publish(ctx, &p); err != nil {
			return err
		}
	}
	after, err := u.written()
	fmt.Printf("A home writes %.0f MB a day.\n", float64(after-before)/1e6*24/length.Hours())
	return err
}
