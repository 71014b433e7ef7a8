package plan

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// Duration is a time.Duration that is written like "1.5s".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	*d = Duration(parsed)
	return err
}

// Text returns the plan as JSON, with a line for each object, client and step.
func (p *Plan) Text() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "{\"seed\": %d, \"length\": %s,\n\"setup\": %s", p.Seed, line(p.Length),
		line(p.Setup))
	writeList(&b, "objects", p.Objects)
	writeList(&b, "clients", p.Clients)
	writeList(&b, "steps", p.Steps)
	b.WriteString("}\n")
	return b.Bytes()
}

func line(v any) []byte {
	text, _ := json.Marshal(v) // The types of a plan cannot fail.
	return text
}

func writeList[T any](w io.Writer, name string, items []T) {
	fmt.Fprintf(w, ",\n%q: [", name)
	separator := ""
	for _, item := range items {
		fmt.Fprintf(w, "%s\n  %s", separator, line(item))
		separator = ","
	}
	fmt.Fprint(w, "]")
}

// Parse reads what Text has written, or what somebody has made of it.
func Parse(text []byte) (*Plan, error) {
	p := new(Plan)
	decoder := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff"))))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(p); err != nil {
		return nil, fmt.Errorf("expected a plan in JSON: %w", err)
	}
	if err := p.validate(); err != nil {
		return nil, err
	}
	p.sortSteps()
	return p, nil
}

// CheckSites returns an error unless there is one site, or one with a single broker beside it.
func CheckSites(sites []int) error {
	const mostNodes = 9
	if len(sites) == 0 || sites[0] < 1 || sites[0] > mostNodes || len(sites) > 1 &&
		!slices.Equal(sites[1:], []int{1}) {
		return fmt.Errorf("expected from 1 to %d nodes, and perhaps one more broker, such as 3 or 3,1",
			mostNodes)
	}
	return nil
}

func (p *Plan) validate() error {
	sites := p.Setup.Sites
	if err := CheckSites(sites); err != nil {
		return fmt.Errorf("setup.sites: %w", err)
	}
	if len(p.Setup.Bridge) > 0 && len(sites) < 2 {
		return errors.New("setup.bridge: expected two sites")
	}
	ids := make(map[string]bool)
	for _, c := range p.Clients {
		if ids[c.ID] || c.Site < 0 || c.Site >= len(sites) || c.Version < 3 || c.Version > 5 {
			return fmt.Errorf("client %q: expected an id of its own, a site of setup.sites, and "+
				"version 3, 4 or 5", c.ID)
		}
		ids[c.ID] = true
	}
	for _, o := range p.Objects {
		if o.Site < 0 || o.Site >= len(sites) {
			return fmt.Errorf("object %q: expected a site of setup.sites", o.Name)
		}
	}
	for i, s := range p.Steps {
		if err := p.validateStep(&s, ids); err != nil {
			return fmt.Errorf("step %d, %s: %w", i+1, line(s), err)
		}
	}
	return nil
}

func (p *Plan) validateStep(s *Step, clients map[string]bool) error {
	ofClient := slices.Contains([]Action{
		Connect, TakeOver, StartClean, Disconnect, AskForWill, Close, FallSilent, Publish, Clear,
		Subscribe, Unsubscribe,
	}, s.Do)
	ofObject := s.Do == Create || s.Do == Edit || s.Do == Delete
	isTrigger := slices.ContainsFunc(triggers, func(t trigger) bool { return t.action == s.Do })
	switch {
	case !ofClient && !ofObject && !isTrigger:
		return errors.New("there is no such action")
	case ofClient != clients[s.Client]:
		return errors.New("expected one of the plan's clients for a client's action, and else none")
	case ofObject && p.Object(s.Object) == nil:
		return errors.New("expected the name of one of the plan's objects")
	case min(s.Node, s.Peer) < 0 || max(s.Node, s.Peer) > p.Setup.Nodes():
		return fmt.Errorf("expected nodes from 0 to %d", p.Setup.Nodes())
	}
	return nil
}

func (p *Plan) sortSteps() {
	slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
}
