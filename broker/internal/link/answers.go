package link

import (
	"time"

	"github.com/uniomq/unio/mqtt"
)

// No flag tells a bridge which retained messages answer its SUBSCRIBE, because live ones keep their
// flag, too. The answers have each topic once, and follow SUBACK and the backlog of the session
// without a pause. In doubt, a message is news.
const (
	// answerPause, plus twice the time that SUBACK has taken, ends the answers.
	answerPause = 200 * time.Millisecond
	// maxTraffic is for how long after SUBACK other messages may put that off. There is no limit in
	// a session that the other broker has kept, whose backlog may have any length.
	maxTraffic = 10 * time.Second
	// maxAnswers bounds the topics that are remembered meanwhile.
	maxAnswers = 1 << 18
)

// Answers follows the retained messages with which another broker answers the SUBSCRIBEs of one
// connection. Only the reader uses it.
type Answers struct {
	subscribedAt time.Time
	pause        time.Duration
	until        time.Time
	topics       map[string]bool
	// hasBacklog says that the other broker has kept the session.
	hasBacklog bool
}

// Subscribed notes that a SUBSCRIBE is being sent.
func (a *Answers) Subscribed() { a.subscribedAt = time.Now() }

// Expect begins or extends the time in which retained messages count as answers, after a SUBACK.
func (a *Answers) Expect(hasBacklog bool) {
	a.hasBacklog = hasBacklog
	if a.topics == nil {
		a.topics = make(map[string]bool)
	}
	a.pause = answerPause + 2*min(time.Since(a.subscribedAt), time.Second)
	a.until = time.Now().Add(a.pause)
}

// Includes reports whether a message that has just arrived is one of the answers, and then
// remembers its topic. Another message extends the time, because answers may be behind it.
func (a *Answers) Includes(p *mqtt.Publish) bool {
	if a.topics == nil {
		return false
	}
	now := time.Now()
	if now.After(a.until) || len(a.topics) == maxAnswers {
		a.topics = nil
		return false
	}
	if !p.Retain || a.topics[string(p.Topic)] {
		if a.hasBacklog || now.Sub(a.subscribedAt) < maxTraffic {
			a.until = now.Add(a.pause)
		}
		return false
	}
	a.topics[string(p.Topic)] = true
	return true
}

// Extend lets the pause that ends the answers begin now, after the work on one of them.
func (a *Answers) Extend() { a.until = time.Now().Add(a.pause) }

// Forget undoes Includes for a topic whose answer is still to come.
func (a *Answers) Forget(name []byte) { delete(a.topics, string(name)) }

// End makes all further messages count as news.
func (a *Answers) End() { a.topics = nil }
