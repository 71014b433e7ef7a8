package learn

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
)

// A Need is a request that a flow will make, whether or not it has made it yet.
type Need struct {
	broker.Access
	// Texts are the texts around the placeholders of the topic, whose value is then not known. It
	// is nil for a fixed topic or a filter.
	Texts []string
}

// WithNeeds returns the record with the needs whose topics are known. These count as requests that
// were made 0 times, at since. The warnings name the other needs, unless the record has an example.
func (l *Learner) WithNeeds(r Record, needs []Need, since time.Time) (_ Record, warnings []string) {
	known := newRecorder(limits{cost: brokerLimits.cost, cacheSlots: 1}, l.mountPointOf)
	published := r.topicsOfTemplates(needs)
	for i := range needs {
		n := &needs[i]
		if n.Texts == nil {
			known.record(&n.Access)
			continue
		}
		texts := slices.Clone(n.Texts)
		texts[0] = string(ownTopic(&broker.Access{Client: n.Client, Topic: []byte(texts[0])}))
		if !hasExample(published[n.flow()], texts) {
			warnings = append(warnings, fmt.Sprintf("Incomplete: the flow %s has not published to "+
				"%s yet. Let it fire while the broker learns, or add a line for these topics.",
				strconv.Quote(strings.TrimPrefix(n.Client.ID, flowIDs)),
				strconv.Quote(strings.Join(texts, "${...}"))))
		}
	}
	added := known.export("")
	for i := range added.Clients {
		for j := range added.Clients[i].Requests {
			q := &added.Clients[i].Requests[j]
			q.Count, q.Last = 0, since.Unix()
		}
	}
	slices.Sort(warnings)
	warnings = slices.Compact(warnings)
	if len(warnings) > maxNamed {
		more := fmt.Sprintf("That also goes for %d more topics of flows.", len(warnings)-maxNamed)
		warnings = append(warnings[:maxNamed], more)
	}
	return Merge(r, added), warnings
}

// flow returns the name of the flow's client, without a mount point.
func (n *Need) flow() clientName {
	return clientName{Identity: identityOf(n.Client), id: n.Client.ID}
}

// topicsOfTemplates returns the topics to which each flow has published, except for its fixed ones.
// These say nothing about the values of placeholders.
func (r Record) topicsOfTemplates(needs []Need) map[clientName][]string {
	fixed := map[requestName]bool{}
	for i := range needs {
		if n := &needs[i]; n.Texts == nil {
			fixed[requestName{n.flow(), n.Action, string(ownTopic(&n.Access))}] = true
		}
	}
	topics := map[clientName][]string{}
	for i := range r.Clients {
		c := &r.Clients[i]
		flow := clientName{Identity: c.Identity, id: c.ID}
		for _, q := range c.Requests {
			isFixed := fixed[requestName{flow, q.Action, q.Topic}]
			if c.Internal && q.Action == broker.ActionPublish && !isFixed {
				topics[flow] = append(topics[flow], q.Topic)
			}
		}
	}
	return topics
}

// hasExample reports whether one of the topics consists of texts with anything between them.
func hasExample(topics, texts []string) bool {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = regexp.QuoteMeta(text)
	}
	pattern, err := regexp.Compile("^" + strings.Join(quoted, ".*") + "$")
	return err == nil && slices.ContainsFunc(topics, pattern.MatchString)
}
