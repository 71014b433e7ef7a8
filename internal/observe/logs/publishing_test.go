package logs

import (
	"log/slog"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/store"
)

func TestAServerPublishesTheLogWhoseLoggerItHas(t *testing.T) {
	t.Parallel()
	for name, derive := range map[string]func(*slog.Logger) *slog.Logger{
		"itself": func(l *slog.Logger) *slog.Logger { return l },
		"with attributes": func(l *slog.Logger) *slog.Logger {
			return l.With(slog.String("server", "a")).WithGroup("b")
		},
	} {
		log := logTo(t, config.Log{Types: config.LogAll, Topic: true})
		p := Publishing{Log: derive(log.Logger), Broker: broker.Make()}
		if log.topics.publish.Load() != nil {
			t.Errorf("%s: it is published before the start", name)
		}
		if err := p.Start(); err != nil || log.topics.publish.Load() == nil {
			t.Errorf("%s: it is not published: %v", name, err)
		}
	}
	if err := (Publishing{Log: slog.New(slog.DiscardHandler)}).Start(); err != nil {
		t.Errorf("another logger: %v", err)
	}
}

func TestPublishingMayLogWithoutEnd(t *testing.T) {
	t.Parallel()
	log := logTo(t, config.Log{Types: config.LogAll, Topic: true})
	published, enough := 0, make(chan struct{})
	log.topics.publishTo(func(*store.Message) error {
		log.Warn("one more")
		log.Warn("and another one")
		if published++; published == 2*maxTopicLines {
			close(enough)
		}
		return nil
	})
	log.Warn("first")
	<-enough // and the log can be closed
}
