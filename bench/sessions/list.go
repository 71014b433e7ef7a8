package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/reason"
)

// lists are the pages of the list of clients that are measured, as queries.
var lists = [...]struct{ name, query string }{
	{"first page", ""},
	{"row 9,900", "offset=9900"},
	{"substring", "q=99"},
	{"by rate", "sort=-rate_in"},
}

// askTimes is how often each page is asked for.
const askTimes = 20

// operator asks for lists over the admin listener.
type operator struct {
	client *adminclient.Client
	stop   func()
}

// newOperator opens an admin listener for a broker.
func newOperator(b *broker.Broker) (*operator, error) {
	a := admin.New(admin.Options{
		Accounts: accounts.New(nil, nil), Log: slog.New(slog.DiscardHandler),
	})
	api.Mount(a, api.Sources{
		Broker: b, Reasons: reason.New(config.Default()),
		EventLog: eventlog.New(eventlog.Options{}),
	})
	dir, err := os.MkdirTemp("", "unio")
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "admin")
	socket, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	s := a.Server(config.Listener{Path: path})
	go func() { _ = s.Serve(socket) }() // it ends with Close, without an error
	c, err := adminclient.New(adminclient.Options{Socket: path})
	return &operator{c, func() {
		s.Close()
		_ = os.RemoveAll(dir)
	}}, err
}

// measure returns a row of a table: the median and the 99th percentile for each list.
func (o *operator) measure(clients int) (string, error) {
	var row strings.Builder
	fmt.Fprintf(&row, "| %d |", clients)
	for _, l := range lists {
		query, err := url.ParseQuery(l.query)
		if err != nil {
			return "", err
		}
		var took []time.Duration
		for range askTimes {
			began := time.Now()
			answer, err := o.client.Open(context.Background(), "GET", "/clients", query, nil)
			if err != nil {
				return "", err
			}
			_, err = io.Copy(io.Discard, answer)
			if _ = answer.Close(); err != nil {
				return "", err
			}
			took = append(took, time.Since(began))
		}
		slices.Sort(took)
		fmt.Fprintf(&row, " %.1f / %.1f |", ms(took[askTimes/2]), ms(took[askTimes-1]))
	}
	return row.String(), nil
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
