package flowfile

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// ModeKeys are the keys that give a flow state, in a file and in the API.
type ModeKeys struct {
	Key      string     `toml:"key" json:"key,omitempty" maxLength:"4096" doc:"an expression, or the name of a selected field; each value has its own state. By default the topic"`
	Changes  bool       `toml:"changes" json:"changes,omitempty" doc:"pass a result only if it differs from the last one that has passed"`
	Deadband float64    `toml:"deadband" json:"deadband,omitempty" doc:"with changes, numbers must differ by more than this"`
	Throttle amount.Age `toml:"throttle" json:"throttle,omitempty" doc:"pass at most one result in this period, such as 10s"`
	Window   amount.Age `toml:"window" json:"window,omitempty" doc:"aggregate the results in tumbling windows of this length, such as 1m"`
	Silence  amount.Age `toml:"silence" json:"silence,omitempty" doc:"report a key that has had no message for this period, such as 15m"`
	Forget   amount.Age `toml:"forget" json:"forget,omitempty" doc:"with silence, how long a silent key is remembered; by default 30d"`
	MaxKeys  int        `toml:"max_keys" json:"max_keys,omitempty" doc:"by default 100,000, and 10,000 for a tenant"`
}

// HasMode reports whether one of the four modes is set.
func (k ModeKeys) HasMode() bool {
	return k.Changes || k.Throttle != "" || k.Window != "" || k.Silence != ""
}

// Table returns the keys that are set, as a file has them.
func (k ModeKeys) Table() map[string]any {
	all := map[string]any{
		"key": k.Key, "changes": k.Changes, "deadband": k.Deadband, "throttle": string(k.Throttle),
		"window": string(k.Window), "silence": string(k.Silence), "forget": string(k.Forget),
		"max_keys": k.MaxKeys,
	}
	for name, v := range all {
		if v == "" || v == false || v == 0.0 || v == 0 {
			delete(all, name)
		}
	}
	return all
}

// Mode is what a flow with state does with the results of its statement.
type Mode struct {
	mode.Settings
	Keys ModeKeys // as they were written

	key *lang.Expression // nil: the key is the topic, or only a selected field
	// keyField is the key if that is a bare name. A selected field with this name comes first.
	keyField string
	// needsPayload says that the actions read more of a message than its result.
	needsPayload bool
	nestedFields [][]string // Only a window has them.
	hint         string
}

// Hint says why the mode can have no effect with its statement, and what to do. m may be nil.
func (m *Mode) Hint() string {
	if m == nil {
		return ""
	}
	return m.hint
}

// StageName is the name under which the stage of a mode is listed among the actions of its flow.
const StageName = "$state"

const (
	defaultMaxKeys = 100_000
	mostKeys       = 10_000_000
	defaultForget  = 30 * 24 * time.Hour
)

var bareName = lazyregexp.New(`^[A-Za-z_]\w*$`)

// KeysByTopic reports whether the key is the topic of the message.
func (m *Mode) KeysByTopic() bool { return m.key == nil && m.keyField == "" }

// NeedsClientAttrs reports whether the key reads client_attrs. m may be nil.
func (m *Mode) NeedsClientAttrs() bool {
	return m != nil && m.key != nil && m.key.NeedsClientAttrs()
}

// ExpectedKeys returns the keys that the flow watches before their first message: the topics of
// FROM, if they are the keys of silence and none has a wildcard.
func (f *Flow) ExpectedKeys() []string {
	isPattern := func(filter string) bool {
		return strings.ContainsAny(filter, "+#") || strings.HasPrefix(filter, lang.EventTopics)
	}
	topics := f.Statement.Topics()
	if f.Mode.Silence == 0 || !f.Mode.KeysByTopic() || slices.ContainsFunc(topics, isPattern) {
		return nil
	}
	return topics
}

// modeReader reads the ModeKeys of one flow.
type modeReader struct {
	*reader
	id, table string
}

func (r modeReader) has(key string) bool { return r.meta.IsDefined("flow", r.id, key) }

func (r modeReader) wrongKey(key, format string, args ...any) {
	r.wrong(r.lines.of(r.table+"."+key), key, format, args...)
}

// mode reads the mode of a flow. It returns nil if the flow has none.
func (r *reader) mode(id string, keys ModeKeys, statement *lang.Statement) *Mode {
	in := modeReader{reader: r, id: id, table: "flow." + id}
	m := &Mode{Keys: keys, Settings: mode.Settings{
		Changes: keys.Changes, Deadband: keys.Deadband, MaxKeys: keys.MaxKeys,
		Throttle: in.period("throttle", keys.Throttle), Window: in.period("window", keys.Window),
		Silence: in.period("silence", keys.Silence), Forget: in.period("forget", keys.Forget),
	}}
	in.checkCombination(keys)
	if !keys.HasMode() {
		return nil
	}
	if m.Forget == 0 {
		m.Forget = defaultForget
	}
	if !in.has("max_keys") {
		m.MaxKeys = defaultMaxKeys
	}
	if m.MaxKeys < 1 || m.MaxKeys > mostKeys {
		in.wrongKey("max_keys", "expected a number from 1 to %d", mostKeys)
	}
	if !(m.Deadband >= 0) || math.IsInf(m.Deadband, 0) {
		in.wrongKey("deadband", "expected a number from 0")
	}
	if statement != nil {
		m.needsPayload = statement.Profile() == lang.AWS
		in.readKey(m, statement)
		in.checkWindowFields(m, statement)
		if m.Window > 0 {
			m.nestedFields = statement.NestedFields()
		}
		m.hint = whyNoEffect(m, statement)
		in.warn(m.hint)
	}
	return m
}

func (r modeReader) period(key string, text amount.Age) time.Duration {
	if !r.has(key) {
		return 0
	}
	period, err := amount.ParseDuration(string(text))
	if err != nil || period < mode.MinPeriod || period > mode.MaxPeriod {
		r.wrongKey(key, `expected a period from 1 second to 31 days, such as "10s", "15m" or `+
			`"7d", not %.40q`, text)
		return 0
	}
	return period.Truncate(time.Millisecond)
}

// checkCombination reports modes that exclude each other, and keys that would have no effect.
func (r modeReader) checkCombination(keys ModeKeys) {
	var modes []string
	for _, key := range []string{"changes", "throttle", "window", "silence"} {
		if _, isSet := keys.Table()[key]; isSet {
			modes = append(modes, key)
		}
	}
	if len(modes) > 1 && !slices.Equal(modes, []string{"changes", "throttle"}) {
		r.wrongKey(modes[len(modes)-1], "expected one mode, not %s: only changes and throttle can "+
			"be combined, so use a second flow", strings.Join(modes, " and "))
	}
	if r.has("deadband") && !keys.Changes {
		r.wrongKey("deadband", "expected it only together with changes = true")
	}
	if r.has("forget") && keys.Silence == "" {
		r.wrongKey("forget", "expected it only together with silence")
	}
	for _, key := range []string{"key", "max_keys"} {
		if r.has(key) && len(modes) == 0 {
			r.wrongKey(key, "expected it only together with changes, throttle, window or silence")
		}
	}
}

// checkWindowFields reports selected fields that would make each message a dead letter.
func (r modeReader) checkWindowFields(m *Mode, statement *lang.Statement) {
	if m.Window == 0 {
		return
	}
	for _, name := range statement.FieldNames() {
		if err := mode.CheckWindowField(name); err != nil {
			r.wrongKey("sql", "%v", err)
		}
	}
}

// selectsAll matches a statement whose first field is *.
var selectsAll = lazyregexp.New(`(?is)^\s*select\s+\*\s*(,|from\b)`)

// selectsUnique matches a statement with a field that is another one for each message.
var selectsUnique = lazyregexp.New(`(?is)^\s*select\s+(?:[^'"()]*,\s*)?` +
	`(?:id|(?:timestamp|first_received_at)(?:\(\))?|publish_received_at)` +
	`\s*(?:,|\sas\s|\sfrom\s)`)

// whyNoEffect returns Mode.Hint.
func whyNoEffect(m *Mode, statement *lang.Statement) string {
	isEMQX := statement.Profile() != lang.AWS
	hasMetadata := isEMQX && selectsAll.MatchString(statement.Text())
	switch {
	case m.Changes && hasMetadata:
		return "changes lets each result pass, because * has the id and the time of the message; " +
			"select only the fields to compare, as in payload.temp AS temp"
	case m.Changes && isEMQX && selectsUnique.MatchString(statement.Text()):
		return "changes lets each result pass, because the id or the time of the message is " +
			"selected; select only the fields to compare"
	case m.Window > 0 && hasMetadata:
		return "the window has no statistics for the fields of the payload, because * has that " +
			"as one string; select the fields, as in payload.temp AS temp"
	}
	return ""
}

// warn adds a warning about the statement, unless its text is empty.
func (r modeReader) warn(text string) {
	if text != "" {
		r.file.Warnings = append(r.file.Warnings, r.inText(r.table+".sql", errors.New(text)))
	}
}

func (r modeReader) readKey(m *Mode, statement *lang.Statement) {
	text := strings.TrimSpace(m.Keys.Key)
	if text == "" || text == "topic" || text == "topic()" {
		return
	}
	if bareName.MatchString(text) {
		m.keyField = text
		if regexp.MustCompile(`\b(?i:as)\s+` + text + `\b`).MatchString(statement.Text()) {
			return
		}
	}
	key, err := r.quota.ParseExpression(m.Keys.Key, statement.Profile())
	if err != nil {
		r.wrongText(r.table+".key", err)
		return
	}
	if key.NeedsShadows() {
		r.wrongKey("key", "expected an expression without get_thing_shadow: select the value, "+
			"and give its name as the key")
	}
	m.key = key
}

// fitActions reports what the actions of a flow with a mode cannot do, and notes what they need.
func (r *reader) fitActions(table string, f *Flow) {
	for i, a := range f.Actions {
		at := fmt.Sprintf("%s.action#%d", table, i+1)
		switch {
		case a.Name == StageName:
			r.wrong(r.lines.of(at+".name"), "name", "expected another name: the mode has this one")
		case a.FromEarliest:
			r.wrong(r.lines.of(at+".start"), "start", "expected latest: a flow with %s cannot "+
				"begin with the messages of a stream", f.Mode.Name())
		case a.births:
			r.wrong(r.lines.of(at), "", "expected templates that do not decode Sparkplug: with "+
				"%s, decode it in the statement", f.Mode.Name())
		}
		f.Mode.needsPayload = f.Mode.needsPayload || a.OrderBy != nil
	}
}

// Stage returns the settings of the queue in which messages wait for the mode. It holds as much as
// that of any action, and refuses messages if one of them does.
func (f *Flow) Stage() *Action {
	stage := &Action{
		Name: StageName, Workers: 1, MaxQueued: 1, MaxBytes: 1, Timeout: defaultTimeout,
		Connector: f.Mode.Name(), NeedsBirths: f.Statement.NeedsBirths(),
	}
	for _, a := range f.Actions {
		stage.MaxQueued = looser(stage.MaxQueued, a.MaxQueued)
		stage.MaxBytes = looser(stage.MaxBytes, a.MaxBytes)
		stage.Refuse, stage.StoreQoS0 = stage.Refuse || a.Refuse, stage.StoreQoS0 || a.StoreQoS0
	}
	return stage
}

// looser returns the higher of two limits, of which zero stands for none.
func looser[T int | int64](a, b T) T {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}
