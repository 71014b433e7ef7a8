package flowfile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/store"
)

// Inputs are what the mode of a flow gets for one message. Their memory is used again.
type Inputs struct {
	All []mode.Input
	// MaxBytes limits them. 0 means the default.
	MaxBytes int

	buffer []byte
}

const (
	maxInputs     = 10_000
	maxInputBytes = 4 << 20
)

var (
	errNoKey  = errors.New("key: the expression has no value for this message")
	errInputs = errors.New("the message has too many results for a flow with state")
)

// Read applies the statement of a flow with a mode to a message that has passed WHERE. decoded is
// the message as statements see it.
func (in *Inputs) Read(f *Flow, m *store.Message, decoded *lang.Message) error {
	in.All, in.buffer = in.All[:0], in.buffer[:0]
	key, keyErr := f.Mode.keyOf(decoded)
	if keyErr == nil {
		in.buffer = mode.AppendKey(in.buffer, key)
	}
	common := mode.Input{Key: in.buffer, Paths: f.Mode.nestedFields}
	if mode.IsNumberText(m.Payload) {
		common.BareNumber = m.Payload
	}
	if f.Mode.Shape() == mode.Selected {
		isWhole := f.Mode.needsPayload || decoded.Event != ""
		in.buffer = mode.AppendOrigin(in.buffer, m, isWhole)
		common.Origin = in.buffer[len(common.Key):]
	}
	size, limit := -len(common.Origin), maxInputBytes
	if in.MaxBytes > 0 {
		limit = min(limit, in.MaxBytes)
	}
	return f.Statement.Run(decoded, func(o lang.Output) error {
		next, err := in.complete(f.Mode, common, keyErr, o)
		if err != nil {
			return err
		}
		size += len(next.Key) + len(next.Value) + len(next.Origin)
		if len(in.All) == maxInputs || size > limit {
			return errInputs
		}
		in.All = append(in.All, next)
		return nil
	})
}

// ReadTopic is Read without the statement, for a flow with Flow.OnlyWatchesTopics. Each message is
// a sign of life of its topic.
func (in *Inputs) ReadTopic(f *Flow, decoded *lang.Message) error {
	key, err := f.Mode.keyOf(decoded)
	if err != nil {
		return err
	}
	in.buffer = mode.AppendKey(in.buffer[:0], key)
	in.All = append(in.All[:0], mode.Input{Key: in.buffer})
	return nil
}

// complete adds what depends on the result. keyErr says why the message itself has no key.
func (in *Inputs) complete(
	m *Mode, next mode.Input, keyErr error, o lang.Output,
) (_ mode.Input, err error) {
	if m.keyField != "" {
		if key := o.Value().Get(m.keyField); isKey(key) {
			start := len(in.buffer)
			in.buffer = mode.AppendKey(in.buffer, key)
			next.Key, keyErr = in.buffer[start:], nil
		}
	}
	if keyErr != nil || m.Silence > 0 {
		return next, keyErr
	}
	start := len(in.buffer)
	in.buffer, err = mode.Pack(in.buffer, o.Value())
	next.Value = in.buffer[start:]
	return next, err
}

// isKey reports whether a value can be a key. An empty one could not be deleted by its name.
func isKey(v value.Value) bool {
	return v.Defined() && (v.Kind() != value.Text || v.Text() != "")
}

// keyOf returns the key of a message, regardless of its results.
func (m *Mode) keyOf(decoded *lang.Message) (value.Value, error) {
	switch {
	case m.KeysByTopic() && decoded.Event != "" && decoded.Topic == "":
		return value.OfText(decoded.Event), nil
	case m.KeysByTopic():
		return value.OfText(decoded.Topic), nil
	case m.key == nil:
		return value.Value{}, errNoKey
	}
	key, err := m.key.Eval(decoded)
	switch {
	case err != nil:
		return key, fmt.Errorf("key: %w", err)
	case !isKey(key):
		return key, errNoKey
	}
	return key, nil
}

// MessageOf is [mode.Result.Message]. A summary or a report gets its key as its topic, after mount,
// if the keys are topics. One that begins with $ is left out, or it could pass for an event or a
// letter.
func (f *Flow) MessageOf(r *mode.Result, mount string) (m *store.Message, isWhole bool) {
	m, isWhole = r.Message()
	if len(r.Origin) > 0 {
		return m, isWhole
	}
	m.Topic = mount
	if f.Mode != nil && f.Mode.KeysByTopic() && !strings.HasPrefix(r.Key, "$") {
		m.Topic += r.Key
	}
	return m, isWhole
}

// Emit calls emit with a result of a mode, for the templates of a statement. decoded is its message
// as statements see it, and isWhole is from [mode.Result.Message].
func Emit(
	s *lang.Statement, r *mode.Result, decoded *lang.Message, isWhole bool,
	emit func(lang.Output) error,
) error {
	if r.Shape == mode.Selected {
		return s.EmitValue(decoded, mode.Packed(r.Value).Unpack(), isWhole, emit)
	}
	return s.EmitPayload(decoded, emit)
}
