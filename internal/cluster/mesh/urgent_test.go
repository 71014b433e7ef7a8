package mesh

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// slowLog takes no frame of the logs after the first long one.
type slowLog struct {
	Handler
	t     *testing.T
	short chan struct{}
}

func (s *slowLog) ReceiveLog(_ uint64, frame []byte) {
	if len(frame) > 1 {
		<-s.t.Context().Done()
		return
	}
	s.short <- struct{}{}
}

func TestAnUrgentFrameOvertakesEntries(t *testing.T) {
	t.Parallel()
	there, w := start(t, 2, "1")
	log := &slowLog{w, t, make(chan struct{}, 1)}
	there.mu.Lock() // which a connection takes before it calls the Handler
	there.opts.Handler = log
	there.mu.Unlock()
	here, _ := start(t, 1, "1")
	here.SetPeers([]Peer{{2, there.opts.Listener.Addr().String()}})
	testenv.Until(t, "all connections are there", func() bool {
		here.mu.Lock()
		defer here.mu.Unlock()
		links := here.peers[2].links
		return links[forRouting] != nil && links[forLogs] != nil && links[forBeats] != nil
	})
	here.SendLog(2, []byte("entries"))
	here.SendUrgent(2, []byte{1})
	testenv.Receive(t, log.short)
}
