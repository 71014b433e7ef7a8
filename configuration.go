package unio

import (
	"net/url"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/firstlogin"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/observe/logs"
	"github.com/uniomq/unio/internal/observe/otlp"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/transport"
	"github.com/uniomq/unio/store/disk"
)

// The functions in this file need a configuration, but no server.

// Log is a log in Mosquitto's format. It writes to the destinations that a configuration names.
// Logging never waits for a destination: if its queue is full, the line is lost, and counted.
type Log = logs.Log

// Destinations are open files, and other destinations, for a log. Log.Open opens them, and Log.Use
// makes the log write to them.
type Destinations = logs.Destinations

// OpenLog opens the log that cfg describes. Close it with Log.Close.
func OpenLog(cfg config.Log) (*Log, error) { return logs.Open(cfg) }

// CheckFiles reads all files that a configuration names: passwords, ACL, rules, dynamic security,
// certificates and keys. It returns warnings, and a config.Errors with all mistakes. It also warns
// if the volume for stored data has no room.
func CheckFiles(cfg *config.Config) ([]config.Warning, error) {
	var warnings []config.Warning
	var mistakes config.Errors
	absent := documents.Absent(cfg, cluster.Joins(cfg))
	for _, checked := range slices.Concat(part.List{
		access.Check(absent), transport.New(transport.Options{Shared: absent}),
		admin.NewPart(admin.Options{}, nil, nil), otlp.New(nil, nil),
		brokerpart.New(brokerpart.Options{}), firstlogin.New(nil, nil, nil),
	}, newFeatures(new(services)).parts()) {
		p, err := checked.Prepare(cfg)
		if err != nil {
			mistakes = mistakes.Add(err, "", 0, "")
			continue
		}
		if p.Discard != nil {
			p.Discard()
		}
		warnings = append(warnings, p.Warnings...)
	}
	secret, err := cluster.CheckSecret(cfg)
	mistakes = mistakes.Add(err, "", 0, "")
	warnings = slices.Concat(warnings, secret, brokerpart.CheckSpace(cfg))
	if len(mistakes) > 0 {
		return warnings, mistakes
	}
	return warnings, nil
}

// ListenerName returns the name of a listener, as in the log and in stored messages.
func ListenerName(l config.Listener) string { return l.Name() }

// StoreSync returns when the store of a configuration is synced to the disk.
func StoreSync(cfg *config.Config) disk.Sync { return brokerpart.StoreSync(cfg) }

// The question to [Explain], and the parts of its answer.
type (
	// A Question describes what a client wants to do.
	Question = explain.Question
	// An Answer says how the broker would decide, and why.
	Answer = explain.Answer
	// An Explanation says how the rules of one file decide, and why.
	Explanation = acl.Explanation
	// A RuleReference names a rule by the line of its file, or by its role.
	RuleReference = acl.Reference
	// A Replacement is the value of a placeholder in a rule.
	Replacement = acl.Replacement
	// A NearMiss is a rule that did not apply because of one condition only. It would have changed
	// the answer.
	NearMiss = acl.NearMiss
)

// Explain says how a broker with this configuration would decide, and why. It does not check the
// password of the client.
func Explain(cfg *config.Config, q Question) (*Answer, error) { return explain.Explain(cfg, q) }

// ParseQuestion parses a query from Question.Query, or one that was written by hand. It also
// accepts "group" and "role" for attributes.
func ParseQuestion(query url.Values) (Question, error) { return explain.ParseQuestion(query) }
