package http

import (
	"fmt"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clip"
)

// One cause often has many results, such as the silence of all devices of a site. People get those
// as one message.

const (
	// gatherTime is how long a notification waits for others.
	gatherTime = time.Second
	// After quickMessages, an action sends one message for each floodPause.
	quickMessages, floodPause = 3, 30 * time.Second
	// A digest stands for up to maxDigest notifications, and names the first namedInDigest.
	maxDigest, namedInDigest = 10_000, 10
)

func newMessageRate() *rate.Limiter {
	return rate.NewLimiter(rate.Every(floodPause), quickMessages)
}

// GatherTime implements sink.Gatherer.
func (a *notifyAction) GatherTime() time.Duration {
	return max(gatherTime, time.Duration((1-a.messageRate.Tokens())*float64(floodPause)))
}

// digestOf returns one notification for some. It has their whole texts if they are few and fit, and
// otherwise the first lines of the first ones.
func digestOf(all []sink.Record) *notification {
	first := all[0].(*notification)
	if len(all) == 1 {
		return first
	}
	digest := &notification{title: first.title}
	var texts, lines []string
	for _, r := range all {
		n := r.(*notification)
		digest.priority = max(digest.priority, n.priority)
		if len(texts) < namedInDigest {
			line, _, _ := strings.Cut(n.text, "\n")
			texts = append(texts, n.text)
			lines = append(lines, clip.End(line, maxNotification/(namedInDigest+1)))
		}
	}
	head := fmt.Sprintf("%d notifications\n\n", len(all))
	digest.text = head + strings.Join(texts, "\n\n")
	if len(all) > len(texts) || len(digest.text) > maxNotification {
		digest.text = head + strings.Join(lines, "\n")
	}
	if more := len(all) - len(texts); more > 0 {
		digest.text += fmt.Sprintf("\nand %d more", more)
	}
	return digest
}
