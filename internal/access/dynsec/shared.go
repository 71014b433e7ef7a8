package dynsec

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// The machines of a cluster have the same content. A request that changes something is given to all
// of them, and they execute the same requests in the same order (Options.Shared). So each one comes
// to the same content, and two clients can change different things on two machines at once. Instead
// of passwords the request then has their hashes. The file is written by the cluster, not here.

// sharedVersion is the version of a sharedRequest, and of what commands do.
const sharedVersion = 1

// sharedRequest is a request as all machines get it.
type sharedRequest struct {
	Version  int             `json:"version"`
	Client   string          `json:"client"`         // who has sent it
	User     *string         `json:"user,omitempty"` // nil: without a name
	Commands json.RawMessage `json:"commands"`
	// Hashes has the hash of the password in each command; empty: there is none.
	Hashes []string `json:"hashes"`
}

// noHash stands for a password that could not be hashed.
const noHash = "!"

func (s *Security) isShared() bool {
	_, ok := s.options.Shared.Read(s.options.Path)
	return ok
}

// changes reports whether a command may change something.
func changes(v *value) bool {
	name, _ := v.str("command")
	cmd := findCommand(name)
	return cmd != nil && cmd.changes()
}

// share makes all machines execute the request. It returns after this one has done so.
func (r *request) share(commands []*value) (response []byte, then func() error) {
	data, err := r.toShare(commands)
	if err == nil {
		var shared bool
		if shared, err = r.options.Shared.Append(r.options.Path, data, r); !shared {
			err = errors.New("the configuration is being changed; retry")
		}
	}
	if err == nil {
		return encode(r.answers, ""), r.disconnect
	}
	failed := responses{Responses: []answer{}}
	for _, v := range commands {
		name, _ := v.str("command")
		correlation, _ := v.optional("correlationData")
		failed.Responses = append(failed.Responses,
			answer{Command: name, Error: err.Error(), Correlation: correlation})
	}
	return encode(failed, ""), nil
}

// toShare returns the request as all machines get it.
func (r *request) toShare(commands []*value) ([]byte, error) {
	s := sharedRequest{Version: sharedVersion, Client: r.client.ID, Hashes: []string{}}
	if r.client.HasUsername {
		s.User = &r.client.Username
	}
	list := &value{kind: array, items: commands}
	s.Commands = list.appendTo(nil)
	for _, v := range commands {
		hash := ""
		switch h := r.hashes[v]; {
		case h.err != nil:
			hash = noHash
		case h.Hash != nil:
			hash = h.String()
		}
		s.Hashes = append(s.Hashes, hash)
	}
	return json.Marshal(s)
}

// Execute executes a request that a machine has shared. mine is what share has passed on; nil if
// another machine has got the request.
func (s *Security) Execute(data []byte, mine any) {
	r, isMine := mine.(*request)
	if !isMine {
		r = &request{Security: s, client: &broker.Client{}, foreign: true}
	}
	s.requests.Lock()
	r.execute(data)
	if r.changed {
		s.enforce()
	}
	s.requests.Unlock()
	if !isMine {
		_ = r.disconnect() // the error is for the client that has sent the request
	}
}

// execute executes the commands of a shared request. The caller holds s.requests.
func (r *request) execute(data []byte) {
	commands, err := r.fromShared(data)
	if err != nil {
		r.options.Log.Error("Dynamic security: ignoring a request from another " +
			"node: " + err.Error())
		return
	}
	r.runAll(commands)
}

// fromShared is the opposite of toShare.
func (r *request) fromShared(data []byte) (commands []*value, err error) {
	tree, err := parse(data, true)
	if err != nil {
		return nil, err
	}
	if v := tree.integer("version", 0); v != sharedVersion {
		return nil, fmt.Errorf("it has the version %d, which only a newer Unio knows", v)
	}
	if r.foreign {
		r.client.ID, _ = tree.str("client")
		r.client.Username, r.client.HasUsername = tree.str("user")
	}
	commands, _ = tree.list("commands")
	hashes, _ := tree.list("hashes")
	r.hashes = make(map[*value]hashed)
	for i, v := range commands {
		if i < len(hashes) && hashes[i].text != "" {
			h, err := auth.ParseHash(hashes[i].text)
			r.hashes[v] = hashed{h, err}
		}
	}
	return commands, nil
}

// appendTo appends a value as JSON. A password becomes a star: its hash is elsewhere.
func (v *value) appendTo(b []byte) []byte {
	switch v.kind {
	case null:
		return append(b, "null"...)
	case boolean:
		return strconv.AppendBool(b, v.on)
	case number: // one that is too large is infinite
		n := max(-math.MaxFloat64, min(math.MaxFloat64, v.number))
		return strconv.AppendFloat(b, n, 'g', -1, 64)
	case text:
		return append(b, encode(v.text, "")...)
	case array:
		b = append(b, '[')
		for i, item := range v.items {
			if i > 0 {
				b = append(b, ',')
			}
			b = item.appendTo(b)
		}
		return append(b, ']')
	case object:
		b = append(b, '{')
		for i, m := range v.members {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(append(b, encode(m.name, "")...), ':')
			if strings.EqualFold(m.name, "password") && m.value.text != "" {
				b = append(b, `"*"`...)
				continue
			}
			b = m.value.appendTo(b)
		}
		return append(b, '}')
	}
	return b
}

// Check returns what is wrong with the text of a file.
func Check(path string, text []byte) error {
	_, _, err := load(path, text)
	return err
}

// Load replaces the content by that of the cluster: a text, and the requests that came after it.
// They are not new, so they are not logged, and disconnect nobody.
func (s *Security) Load(text []byte, requests [][]byte) error {
	c, _, err := load(s.options.Path, text)
	if err != nil {
		return err
	}
	s.requests.Lock()
	s.use(c)
	for _, data := range requests {
		r := &request{Security: s, client: &broker.Client{}, foreign: true, old: true}
		r.execute(data)
	}
	s.enforce()
	s.requests.Unlock()
	return nil
}

// Text returns the content as a file.
func (s *Security) Text() []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.content.file()
}

// Create makes the first file, after Open has found that only the cluster may have one.
func (s *Security) Create() error {
	s.requests.Lock()
	defer s.requests.Unlock()
	text, err := s.create()
	if err != nil {
		return fmt.Errorf("dynamic security: %w", err)
	}
	c, _, err := load(s.options.Path, text)
	if err == nil {
		s.use(c)
	}
	return err
}
