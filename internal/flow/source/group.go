package source

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/uniomq/unio/internal/flow/sink/kafka"
)

// groupCommitter tells Kafka the offsets, for programs that monitor the lag of a consumer group.
// The source never reads them back, so no record waits for a commit.
type groupCommitter struct {
	// client is its own, because a commit that hangs holds up all requests on its connection.
	client  *kgo.Client
	name    string // It is empty if there is no group, and then client is nil.
	timeout time.Duration

	isBusy  atomic.Bool
	running sync.WaitGroup
	err     atomic.Pointer[error]
}

func newGroupCommitter(o Options) (_ *groupCommitter, err error) {
	g := &groupCommitter{name: o.Group, timeout: o.RequestTimeout}
	if g.name != "" {
		g.client, err = kafka.NewClient(o.Connector)
	}
	return g, err
}

// commit begins to commit the offsets, unless the last commit has not ended.
func (g *groupCommitter) commit(ctx context.Context, position *checkpoint, known *cluster) {
	if g.name == "" {
		return
	}
	request := g.request(position, known)
	if len(request.Topics) == 0 || g.isBusy.Swap(true) {
		return
	}
	g.running.Go(func() {
		defer g.isBusy.Store(false)
		ctx, cancel := context.WithTimeout(ctx, g.timeout)
		defer cancel()
		err := commitError(request.RequestWith(ctx, g.client))
		g.err.Store(&err)
	})
}

func (g *groupCommitter) request(position *checkpoint, known *cluster) *kmsg.OffsetCommitRequest {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = g.name
	for name, offsets := range position.Topics {
		if known.topics[name].err != nil {
			continue
		}
		t := kmsg.NewOffsetCommitRequestTopic()
		t.Topic, t.TopicID = name, known.topics[name].rawID
		for number, next := range offsets.Next {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset = number, next
			t.Partitions = append(t.Partitions, p)
		}
		request.Topics = append(request.Topics, t)
	}
	return request
}

// problem returns why the last commit has failed, or nil.
func (g *groupCommitter) problem() error {
	err := g.err.Load()
	if err == nil || *err == nil {
		return nil
	}
	return fmt.Errorf("the offsets cannot be committed to the group %s, which must have no "+
		"other members: %w", g.name, *err)
}

// close ends a commit that runs, and waits for that.
func (g *groupCommitter) close() {
	if g.client != nil {
		g.client.Close()
	}
	g.running.Wait()
}

// commitError returns the first error of a commit.
func commitError(response *kmsg.OffsetCommitResponse, err error) error {
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return nil
}
