package main

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

var heapMetric = regexp.MustCompile(`(?m)^unio_heap_bytes (\S+)$`)

// heaps returns the live heap of each machine.
func (fl *fleet) heaps() ([]float64, error) {
	all := make([]float64, len(fl.all))
	for i := range all {
		size, err := fl.heap(i)
		if err != nil {
			return nil, err
		}
		all[i] = size
	}
	return all, nil
}

// heap returns the live heap of a machine, more exactly than machine.live. It reads the metrics
// until their garbage has caused three collections, which also empty the pools.
func (fl *fleet) heap(n int) (float64, error) {
	socket := filepath.Join(fl.folder(n), "admin")
	c := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}
	defer c.CloseIdleConnections()
	m, least := fl.all[n], math.Inf(1)
	for mark := m.Mark(); m.collectionsSince(mark) < 3; {
		size, err := readHeap(c)
		if err != nil {
			return 0, err
		}
		least = min(least, size)
	}
	return least, nil
}

func (m *machine) collectionsSince(mark int) int {
	return len(collection.FindAllString(strings.Join(m.Since(mark), "\n"), -1))
}

// readHeap returns the size of a heap with its garbage.
func readHeap(c *http.Client) (float64, error) {
	answer, err := c.Get("http://localhost/metrics")
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err
	}
	found := heapMetric.FindSubmatch(text)
	if found == nil {
		return 0, errors.New("the metrics have no unio_heap_bytes")
	}
	return strconv.ParseFloat(string(found[1]), 64)
}
