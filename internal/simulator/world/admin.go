package world

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/simnet"
)

// adminClient asks the admin listener of a node from the node's own host.
type adminClient struct{ http http.Client }

func newAdminClient(host *simnet.Host) *adminClient {
	transport := &http.Transport{
		DialContext: host.NewStack().Connect, DisableKeepAlives: true, DisableCompression: true,
	}
	return &adminClient{http.Client{Transport: transport}}
}

// requestTimeout is how long the operator waits for an answer.
const requestTimeout = 15 * time.Second

// refusal is an answer with a status of 300 or more.
type refusal struct {
	status int
	text   string
}

func (r refusal) Error() string { return r.text }

func hasStatus(err error, status int) bool {
	r, ok := errors.AsType[refusal](err)
	return ok && r.status == status
}

// fetch sends a request such as "GET /metrics", with in as its body unless that is nil.
func (a *adminClient) fetch(request string, in any, timeout time.Duration) (
	body []byte, header http.Header, err error,
) {
	if in != nil {
		body, err = json.Marshal(in)
		if err != nil {
			return nil, nil, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	method, path, _ := strings.Cut(request, " ")
	url := fmt.Sprintf("http://127.0.0.1:%d%s", adminPort, path)
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set(operatorHeader, operatorName)
	req.Header.Set("Content-Type", "application/json")
	res, err := a.http.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	body, err = io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= http.StatusMultipleChoices {
		err = refusal{
			res.StatusCode,
			fmt.Sprintf("%s: %s: %s", request, res.Status, bytes.TrimSpace(body)),
		}
	}
	return body, res.Header, err
}

// call is fetch for a path below /api/v1. It decodes the answer into out, unless that is nil.
func (a *adminClient) call(method, path string, in, out any) error {
	body, _, err := a.fetch(method+" /api/v1"+path, in, requestTimeout)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(body, out)
}

// metrics returns the sum of each metric over all its labels. The samples with the label cause or
// outcome are also summed under "NAME:VALUE".
func (n *node) metrics() (map[string]float64, error) {
	preemption := time.Duration(n.world.plan.Setup.Preemption)
	if r := n.current(); r != nil {
		r.process.Preempt(0)
		defer r.process.Preempt(preemption)
	}
	// The answer waits only for locks, unless the node is paused or waits for its disk.
	body, _, err := n.api.fetch("GET /metrics", nil, time.Millisecond+preemption)
	sums := make(map[string]float64)
	for line := range strings.Lines(string(body)) {
		if !strings.HasPrefix(line, "unio_") {
			continue
		}
		name := line[:strings.IndexAny(line, "{ ")]
		value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " "):]), 64)
		sums[name] += value
		for _, label := range []string{`cause="`, `outcome="`} {
			if _, rest, found := strings.Cut(line, label); found {
				cause, _, _ := strings.Cut(rest, `"`)
				sums[name+":"+cause] += value
			}
		}
	}
	return sums, err
}

// saveCounters adds the metrics of a server that is about to end to those of its site.
func (n *node) saveCounters() {
	r := n.current()
	if r == nil {
		return
	}
	metrics, err := n.metrics()
	if err != nil {
		n.loseCounters(r.began)
	}
	n.world.record(func(h *history.History) {
		for name, value := range metrics {
			h.Sites[n.site].Counters[name] += value
		}
	})
}

// loseCounters notes that nobody can read what the node has counted since a time.
func (n *node) loseCounters(since time.Duration) {
	unwatched := history.Period{From: since, To: n.world.now()}
	n.world.record(func(h *history.History) {
		site := h.Sites[n.site]
		site.Unwatched = append(site.Unwatched, unwatched)
	})
}

// problems returns the problems of which "unio status" makes its verdict.
func (a *adminClient) problems() (all []history.Problem, _ error) {
	var answer struct{ Items []history.Problem }
	if err := a.call(http.MethodGet, "/problems", nil, &answer); err != nil {
		return nil, err
	}
	for _, p := range answer.Items {
		if p.Severity != "info" {
			all = append(all, p)
		}
	}
	return all, nil
}

// nodeInfo is an item of GET /nodes.
type nodeInfo struct {
	ID, Address, State string
	Copies             int
}

// find returns what the node that is asked knows of another one.
func (a *adminClient) find(n *node) (nodeInfo, error) {
	var answer struct{ Items []nodeInfo }
	if err := a.call(http.MethodGet, "/nodes", nil, &answer); err != nil {
		return nodeInfo{}, err
	}
	for _, info := range answer.Items {
		if info.Address == fmt.Sprintf("%s:%d", n.host.Addr(), clusterPort) {
			return info, nil
		}
	}
	return nodeInfo{}, fmt.Errorf("%v: %w", n, errNoMember)
}

var errNoMember = errors.New("it is not in the list of nodes")

// operatorPatience is how long the operator repeats a request. It outlasts each episode of faults.
// Nodes may boot two minutes apart, and may be cut off again before that.
const operatorPatience = 240 * time.Second

// insist repeats a request at one member of a site after the other, until it succeeds.
func (w *world) insist(site, first int, request func(*adminClient) error) error {
	attempt := first
	return poll(time.Second, operatorPatience, func() error {
		members := w.members(site)
		attempt++
		return request(members[(attempt-1)%len(members)].api)
	})
}
