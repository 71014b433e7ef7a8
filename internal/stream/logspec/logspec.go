// Package logspec has the definitions of streams and queues, with their defaults and limits. A
// flow_file and the API give them in the same form.
package logspec

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/topic"
)

// StreamDefinition is a table [stream.NAME], or the same from the API.
type StreamDefinition struct {
	Filters    []string    `toml:"filters" json:"filters" nullable:"false" doc:"topic filters, at most 32"`
	MaxAge     amount.Age  `toml:"max_age,omitempty" json:"max_age,omitempty" doc:"such as 12h or 7d; none: no limit"`
	MaxBytes   amount.Size `toml:"max_bytes,omitempty" json:"max_bytes,omitempty" doc:"at least 1M; 1G by default"`
	Keep       int         `toml:"keep,omitzero" json:"keep,omitempty" doc:"makes a history: how many messages of each topic stay, at most 10,000"`
	MaxTopics  int         `toml:"max_topics,omitzero" json:"max_topics,omitempty" doc:"of a history; 10,000 by default"`
	Partitions int         `toml:"partitions,omitzero" json:"partitions,omitempty" doc:"1 to 16; it cannot be changed"`
	StoreFull  string      `toml:"store_full,omitempty" json:"store_full,omitempty" doc:"refuse (the default) or drop, which is the only choice of a tenant"`
}

// QueueDefinition is a table [queue.NAME], or the same from the API.
type QueueDefinition struct {
	Filter      string      `toml:"filter" json:"filter"`
	MaxAge      amount.Age  `toml:"max_age,omitempty" json:"max_age,omitempty" doc:"such as 12h or 7d; none: no limit"`
	MaxMessages int         `toml:"max_messages,omitzero" json:"max_messages,omitempty" doc:"1,000,000 by default"`
	MaxBytes    amount.Size `toml:"max_bytes,omitempty" json:"max_bytes,omitempty" doc:"at least 1M; 1G by default"`
	MaxAttempts int         `toml:"max_attempts,omitzero" json:"max_attempts,omitempty" doc:"deliveries before a message becomes a dead letter; 10 by default"`
	RefuseQoS0  *bool       `toml:"refuse_qos0,omitempty" json:"refuse_qos0,omitempty" doc:"refuses members at QoS 0, which cannot confirm their messages; true by default"`
}

// AcceptsQoS0 reports whether members may subscribe at QoS 0.
func (d *QueueDefinition) AcceptsQoS0() bool { return d.RefuseQoS0 != nil && !*d.RefuseQoS0 }

// The values of store_full.
const (
	Refuse = "refuse"
	Drop   = "drop"
)

// The defaults and limits of streams and queues.
const (
	defaultLogSize = amount.Size("1G")
	minLogBytes    = 1_000_000
	maxFilters     = 32
	maxFilterBytes = 1024
	maxKeep        = 10_000
	defaultTopics  = 10_000
	maxTopics      = 1_000_000

	defaultQueueMessages = 1_000_000
	maxQueueMessages     = 100_000_000
	defaultAttempts      = 10
	maxAttempts          = 1000
)

// A KeyError says which key of a definition is wrong.
type KeyError struct {
	Key string
	Err error
}

func (e *KeyError) Error() string { return e.Key + ": " + e.Err.Error() }

func (e *KeyError) Unwrap() error { return e.Err }

// keyErrors collects the mistakes of one definition.
type keyErrors []*KeyError

func (all *keyErrors) add(key string, err error) {
	if err != nil {
		*all = append(*all, &KeyError{key, err})
	}
}

func (all *keyErrors) checkRange(key string, n, most int) {
	if n < 1 || n > most {
		all.add(key, fmt.Errorf("expected 1 to %d, not %d", most, n))
	}
}

func (all *keyErrors) checkRetention(age amount.Age, size amount.Size) {
	_, err := age.Duration()
	all.add("max_age", err)
	bytes, err := size.Bytes()
	if err == nil && bytes < minLogBytes {
		err = fmt.Errorf("expected at least \"1M\", not %q", size)
	}
	all.add("max_bytes", err)
}

// Complete fills in the defaults, and returns what is wrong with the definition.
func (d *StreamDefinition) Complete() []*KeyError {
	var wrong keyErrors
	d.MaxBytes, d.StoreFull = cmp.Or(d.MaxBytes, defaultLogSize), cmp.Or(d.StoreFull, Refuse)
	d.Partitions = cmp.Or(d.Partitions, 1)
	if len(d.Filters) == 0 || len(d.Filters) > maxFilters {
		wrong.add("filters", fmt.Errorf("expected 1 to %d topic filters, such as [\"plant/#\"]",
			maxFilters))
	}
	for _, filter := range d.Filters[:min(len(d.Filters), maxFilters)] {
		wrong.add("filters", checkLogFilter(filter))
	}
	wrong.checkRetention(d.MaxAge, d.MaxBytes)
	wrong.checkRange("partitions", d.Partitions, broker.MaxPartitions)
	if d.Keep != 0 {
		d.MaxTopics = cmp.Or(d.MaxTopics, defaultTopics)
		wrong.checkRange("keep", d.Keep, maxKeep)
		wrong.checkRange("max_topics", d.MaxTopics, maxTopics)
	} else if d.MaxTopics != 0 {
		wrong.add("max_topics", errors.New("this applies only to a stream with keep"))
	}
	if d.StoreFull != Refuse && d.StoreFull != Drop {
		wrong.add("store_full", fmt.Errorf("expected refuse or drop, not %.40q", d.StoreFull))
	}
	return wrong
}

// Complete fills in the defaults, and returns what is wrong with the definition.
func (d *QueueDefinition) Complete() []*KeyError {
	var wrong keyErrors
	d.MaxBytes = cmp.Or(d.MaxBytes, defaultLogSize)
	d.MaxMessages = cmp.Or(d.MaxMessages, defaultQueueMessages)
	d.MaxAttempts = cmp.Or(d.MaxAttempts, defaultAttempts)
	d.RefuseQoS0 = cmp.Or(d.RefuseQoS0, new(true))
	wrong.add("filter", checkLogFilter(d.Filter))
	wrong.checkRetention(d.MaxAge, d.MaxBytes)
	wrong.checkRange("max_messages", d.MaxMessages, maxQueueMessages)
	wrong.checkRange("max_attempts", d.MaxAttempts, maxAttempts)
	return wrong
}

// servedPrefixes begin filters and topics that are requests to the broker. Delayed messages and
// dead letters travel below $CONTROL.
var servedPrefixes = []string{
	"$share/", "$stream/", "$s/", "$history/", "$queue/", "$delayed/", "$CONTROL/",
}

func checkLogFilter(filter string) error {
	if filter == "" || len(filter) > maxFilterBytes {
		return fmt.Errorf("expected a topic filter of at most %d bytes, such as \"plant/#\"",
			maxFilterBytes)
	}
	for _, prefix := range servedPrefixes {
		if strings.HasPrefix(filter, prefix) {
			return fmt.Errorf("expected a filter without %s, not %q", prefix, filter)
		}
	}
	if err := topic.ValidFilter(filter); err != nil {
		return fmt.Errorf("%q is not a topic filter: %w", filter, err)
	}
	return nil
}

var logName = lazyregexp.New(`^[A-Za-z0-9_.-]{1,64}$`)

// CheckLogName returns an error if a stream or a queue cannot have a name. A URL could not have a
// name that consists of dots.
func CheckLogName(name string) error {
	if !logName.MatchString(name) || strings.Trim(name, ".") == "" {
		return fmt.Errorf("expected a name of at most 64 letters, digits and _ . -, not %.80q", name)
	}
	return nil
}

// Logs are the streams and queues of a file, by name, with their defaults filled in.
type Logs struct {
	Streams map[string]StreamDefinition `toml:"stream,omitempty" json:"streams,omitempty"`
	Queues  map[string]QueueDefinition  `toml:"queue,omitempty" json:"queues,omitempty"`
}
