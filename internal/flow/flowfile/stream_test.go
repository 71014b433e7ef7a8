package flowfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow/flowfile"
)

func TestStreamsAndQueuesGetTheirDefaults(t *testing.T) {
	t.Parallel()
	const text = "\ufeff[stream.\"a.b\"]\r\nfilters = ['a/#']\r\nkeep = 5\r\nmax_bytes = 2000000\r\n" +
		"[queue.q]\r\nfilter = 'jobs/#'\r\nmax_age = '2w'\r\n"
	logs, err := flowfile.ParseLogs("f", []byte(text))
	q := logs.Queues["q"]
	want := fmt.Sprintf("{map[a.b:{[a/#]  2000000 5 10000 1 refuse}] "+
		"map[q:{jobs/# 2w 1000000 1G 10 %p}]}", q.RefuseQoS0)
	if got := fmt.Sprint(logs); err != nil || got != want || q.AcceptsQoS0() {
		t.Errorf("got %s, %v", got, err)
	}
	if _, err := flowfile.Parse("f", []byte(text), nil); err != nil {
		t.Error(err)
	}
}

func TestAMistakeInAStreamOrQueueHasItsLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"[stream.s]\nfilter = 'a'":                         "f:2: filter: this is not known here",
		"[stream.s]\nfilters = 'a'":                        "f:2",
		"[stream.s]\nfilters = ['a']\nmax_age = 7":         "f:3: max_age: expected at least",
		"[stream.s]\nfilters = ['a']\nmax_bytes = 'a lot'": "f:3: max_bytes: expected a size",
		"[stream.s]\nfilters = ['a']\nkeep = -1":           "f:3: keep: expected 1 to 10000",
		"\n[stream.'a b']\nfilters = ['a']":                "f:2: expected a name",
		"[queue.q]\nfilter = '$queue/q'":                   "f:2: filter: expected a filter",
		"[queue.q]\nfilter = '$CONTROL/#'":                 "f:2: filter: expected a filter",
		"[queue.q]":                                        "f:1: filter: expected a topic filter",
	} {
		_, alone := flowfile.ParseLogs("f", []byte(text))
		_, whole := flowfile.Parse("f", []byte(text), nil)
		if !strings.Contains(fmt.Sprint(alone), want) || fmt.Sprint(alone) != fmt.Sprint(whole) {
			t.Errorf("%q: %v, and with flows %v; want %s", text, alone, whole, want)
		}
	}
}
