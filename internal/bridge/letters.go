package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/bridge/deadletter"
	"github.com/uniomq/unio/store"
)

// Letter is a dead letter as the API shows it.
type Letter struct {
	ID      uint64    `json:"id"`
	Topic   string    `json:"topic" doc:"on this broker"`
	Payload []byte    `json:"payload_base64"`
	Client  string    `json:"client,omitempty" doc:"the client id of the publisher"`
	User    string    `json:"user,omitempty"`
	Time    time.Time `json:"time,omitzero" doc:"when it was published"`
	Failed  time.Time `json:"failed" doc:"when it became a dead letter"`
	Cause   string    `json:"cause"`
}

// openLetters opens the dead letters of a Link. A bridge with a clean session has none, because
// nothing of it outlasts a connection.
func (b *bridge) openLetters(l *broker.Link) error {
	if b.cfg.LocalCleanSession {
		return nil
	}
	letters, err := deadletter.Open(b.broker.Store(), l, b.cfg.LocalClientID,
		func() { b.status.droppedLetters.Add(1) })
	if err == nil {
		b.letters.Store(letters)
	}
	return err
}

// keep is for broker.Peer.
func (b *bridge) keep(r broker.Refusal, tx *store.Tx) (done func(error)) {
	if letters := b.letters.Load(); letters != nil {
		return letters.Keep(r, tx)
	}
	b.status.droppedLetters.Add(1)
	return nil
}

// ErrNoLetters is the error about the dead letters of a bridge that keeps none.
var ErrNoLetters = errors.New("the bridge keeps no dead letters, because it has a clean session: " +
	"set 'local_cleansession false'")

func (s *Bridges) lettersOf(name string) (*deadletter.Letters, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.running[name]
	if b == nil {
		return nil, ErrNotHere
	}
	if b.cfg.LocalCleanSession {
		return nil, ErrNoLetters
	}
	if letters := b.letters.Load(); letters != nil {
		return letters, nil
	}
	return nil, ErrNotHere
}

// Letters returns the first dead letters of a bridge that runs here, after the one with an id.
func (s *Bridges) Letters(name string, after uint64) ([]Letter, error) {
	letters, err := s.lettersOf(name)
	if err != nil {
		return nil, err
	}
	page, err := letters.List(after)
	all := make([]Letter, 0, len(page))
	for _, l := range page {
		m := l.Message
		all = append(all, Letter{
			ID: l.Ordinal, Topic: m.Topic, Payload: append([]byte{}, m.Payload...),
			Client: m.ClientID, User: m.Username, Time: m.AcceptedAt(), Failed: l.Failed,
			Cause: l.Cause,
		})
	}
	return all, err
}

// TakeLetters retries or deletes the dead letter with an id of a bridge that runs here, or for 0
// all of them, and returns their number.
func (s *Bridges) TakeLetters(
	ctx context.Context, name string, id uint64, retry bool,
) (int, error) {
	letters, err := s.lettersOf(name)
	if err != nil {
		return 0, err
	}
	return letters.Take(ctx, id, retry)
}
