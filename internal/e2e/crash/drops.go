package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// With default limits a broker may drop messages, but it must count each of them. So what the
// clients miss is a fault only if it is more than what the machines have counted.

// miss notes that a client has not got some messages.
func (r *report) miss(n int, format string, args ...any) {
	if !r.accounts {
		r.fault(format, args...)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.missed += n
	text := fmt.Sprintf(format, args...)
	r.misses = append(r.misses, fmt.Sprintf("in round %d: %s", r.rounds+1, text))
}

// settle compares what the clients have missed with what the machines have counted.
func (r *report) settle(dropped int) {
	r.mu.Lock()
	r.dropped = dropped
	missed, misses := r.missed, r.misses
	r.mu.Unlock()
	if missed <= dropped {
		return
	}
	r.fault("%d messages are missing, and only %d are counted as dropped", missed, dropped)
	for _, text := range misses {
		r.fault("%s", text)
	}
}

// countDrops asks the machines, and returns how many messages they have dropped in all their lives.
func (f *fleet) countDrops() (all int) {
	for _, m := range f.members() {
		if n, err := m.drops(); err == nil {
			f.drops[m.life] = n
		} else {
			f.r.fault("machine %d does not show its drops: %v", m.place, err)
		}
	}
	for _, n := range f.drops {
		all += n
	}
	return all
}

// drops returns how many messages a machine has dropped since its start.
func (m *member) drops() (all int, err error) {
	c := http.Client{Timeout: patience, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", m.socket())
		},
	}}
	answer, err := c.Get("http://localhost/metrics")
	if err != nil {
		return 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("/metrics: %s", answer.Status)
	}
	lines := bufio.NewScanner(answer.Body)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if strings.HasPrefix(name, "unio_messages_dropped_total{") {
			n, err := strconv.Atoi(value)
			if err != nil {
				return 0, err
			}
			all += n
		}
	}
	return all, lines.Err()
}
