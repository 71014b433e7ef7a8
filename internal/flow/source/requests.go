package source

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cluster is what Kafka has said about the topics of a source.
type cluster struct {
	id     string
	topics map[string]*topic // It has an entry for each topic of the source.
}

type topic struct {
	id         string
	rawID      [16]byte
	partitions map[int32]*partition
	err        error
}

type partition struct {
	first  int64 // This is the offset of the oldest record.
	stable int64 // The transactions before this offset have ended.
	end    int64 // This is the offset of the next record.
	err    error
	// epoch is the leader's present one, or noEpoch.
	epoch int32
	// epochEnd is nil unless the leader has said where the epoch of the checkpoint ends.
	epochEnd *epochEnd
}

// epochEnd is the offset after the records that a leader has of an epoch, or of the last one before
// it. What an earlier leader had beyond that offset is lost.
type epochEnd struct {
	epoch  int32
	offset int64
}

// noEpoch is what Kafka sends in the place of an unknown leader epoch.
const noEpoch = -1

var (
	errNoTopic  = errors.New("it does not exist; create it, or remove it from topics")
	errNoAnswer = errors.New("no server has answered for it")
)

// partitionError returns the error of the first partition that has one.
func (t *topic) partitionError() error {
	for _, number := range slices.Sorted(maps.Keys(t.partitions)) {
		if err := t.partitions[number].err; err != nil {
			return fmt.Errorf("partition %d: %w", number, err)
		}
	}
	return nil
}

// The arguments of Kafka's request ListOffsets.
const (
	latestOffset   = -1
	earliestOffset = -2

	readUncommitted = 0
	readCommitted   = 1
)

// describe asks Kafka for the partitions of some topics, and for their first and last offsets.
func describe(ctx context.Context, client *kgo.Client, names []string) (*cluster, error) {
	c, err := askMetadata(ctx, client, names)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, errors.New("no server responds")
	} else if err != nil {
		return nil, err
	}
	c.askOffsets(ctx, client, earliestOffset, readUncommitted,
		func(p *partition) *int64 { return &p.first })
	c.askOffsets(ctx, client, latestOffset, readCommitted,
		func(p *partition) *int64 { return &p.stable })
	c.askOffsets(ctx, client, latestOffset, readUncommitted,
		func(p *partition) *int64 { return &p.end })
	return c, nil
}

func askMetadata(ctx context.Context, client *kgo.Client, names []string) (*cluster, error) {
	c := &cluster{topics: make(map[string]*topic)}
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		c.topics[name] = &topic{partitions: make(map[int32]*partition), err: errNoAnswer}
		asked := kmsg.NewMetadataRequestTopic()
		asked.Topic = new(name)
		request.Topics = append(request.Topics, asked)
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if response.ClusterID != nil {
		c.id = *response.ClusterID
	}
	for _, found := range response.Topics {
		if found.Topic == nil || c.topics[*found.Topic] == nil {
			continue
		}
		t := c.topics[*found.Topic]
		t.err = kerr.ErrorForCode(found.ErrorCode)
		if errors.Is(t.err, kerr.UnknownTopicOrPartition) {
			t.err = errNoTopic
		}
		if t.err != nil {
			continue
		}
		if found.TopicID != [16]byte{} {
			t.rawID, t.id = found.TopicID, hex.EncodeToString(found.TopicID[:])
		}
		for _, p := range found.Partitions {
			t.partitions[p.Partition] = &partition{epoch: p.LeaderEpoch}
		}
	}
	return c, nil
}

// askOffsets sets one field of each partition that has no error yet, or else its error.
func (c *cluster) askOffsets(
	ctx context.Context, client *kgo.Client, which int64, isolation int8,
	field func(*partition) *int64,
) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = isolation
	for name, t := range c.topics {
		asked := kmsg.NewListOffsetsRequestTopic()
		asked.Topic = name
		for number, p := range t.partitions {
			if p.err == nil {
				p.err = errNoAnswer
				one := kmsg.NewListOffsetsRequestTopicPartition()
				one.Partition, one.Timestamp = number, which
				asked.Partitions = append(asked.Partitions, one)
			}
		}
		if len(asked.Partitions) > 0 {
			request.Topics = append(request.Topics, asked)
		}
	}
	if len(request.Topics) == 0 {
		return
	}
	for _, shard := range client.RequestSharded(ctx, request) {
		if response, ok := shard.Resp.(*kmsg.ListOffsetsResponse); ok && shard.Err == nil {
			c.takeOffsets(response, field)
		}
	}
}

func (c *cluster) takeOffsets(response *kmsg.ListOffsetsResponse, field func(*partition) *int64) {
	for _, found := range response.Topics {
		for _, answer := range found.Partitions {
			p := c.partition(found.Topic, answer.Partition)
			if p == nil || answer.ErrorCode == 0 && answer.Offset < 0 {
				continue
			}
			*field(p), p.err = answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
		}
	}
}

// askEpochEnds asks each leader where the epoch ends in which the source has last read. A server
// that does not answer leaves that unknown.
func (c *cluster) askEpochEnds(ctx context.Context, client *kgo.Client, position *checkpoint) {
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	for name, offsets := range position.Topics {
		asked := kmsg.NewOffsetForLeaderEpochRequestTopic()
		asked.Topic = name
		for number, epoch := range offsets.Epochs {
			if p := c.partition(name, number); p != nil && p.err == nil {
				one := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
				one.Partition, one.LeaderEpoch = number, epoch
				asked.Partitions = append(asked.Partitions, one)
			}
		}
		if len(asked.Partitions) > 0 {
			request.Topics = append(request.Topics, asked)
		}
	}
	if len(request.Topics) == 0 {
		return
	}
	for _, shard := range client.RequestSharded(ctx, request) {
		if response, ok := shard.Resp.(*kmsg.OffsetForLeaderEpochResponse); ok && shard.Err == nil {
			c.takeEpochEnds(response)
		}
	}
}

func (c *cluster) takeEpochEnds(response *kmsg.OffsetForLeaderEpochResponse) {
	for _, found := range response.Topics {
		for _, answer := range found.Partitions {
			p := c.partition(found.Topic, answer.Partition)
			if p != nil && answer.ErrorCode == 0 && answer.EndOffset >= 0 {
				p.epochEnd = &epochEnd{epoch: answer.LeaderEpoch, offset: answer.EndOffset}
			}
		}
	}
}

// partition returns nil for a partition that Kafka has not described.
func (c *cluster) partition(topic string, number int32) *partition {
	if t := c.topics[topic]; t != nil {
		return t.partitions[number]
	}
	return nil
}
