// Package streams has AWS IoT's file streams, with which a device downloads files in blocks over
// MQTT. A stream is only a list of objects: their bytes stay in the S3 store. See ADR 131.
package streams

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/s3"
	"github.com/uniomq/unio/internal/things/shard"
)

// The limits of AWS. Sizes are in bytes.
const (
	maxFiles       = 50
	maxFileID      = 255
	maxFileSize    = 24 << 20
	maxDescription = 2028
	maxRoleARN     = 2048
)

var streamID = iot.NameRule{Field: "streamId", Punctuation: "_-", MaxLength: 128}

// records has the streams, by id.
const records = shard.Table[stream]("stream")

// stream is the stored form of a stream.
type stream struct {
	// ChangeID is random, and identifies the last creation or update. So one that is repeated after
	// the failure of a node counts once.
	ChangeID string `json:"change"`
	// Revision is 1 at first, and grows with each update. The API calls it streamVersion.
	Revision int64 `json:"revision"`
	// Description is free text, which devices get too.
	Description string `json:"description,omitempty"`
	// RoleARN is only kept for the API. The broker reads with the operator's key.
	RoleARN string `json:"role,omitempty"`
	// Files are the files that devices can download.
	Files []file `json:"files"`
	// Created and Updated are in seconds since 1970.
	Created int64 `json:"created"`
	Updated int64 `json:"updated"`
}

// File is a file of a stream as AWS's API has it.
type File struct {
	// ID is the number by which devices ask for the file.
	ID int64 `json:"fileId"`
	// Object has the file's bytes.
	Object s3.Object `json:"s3Location"`
}

// file is a File with what the store said about it when the stream was last changed.
type file struct {
	File
	// Size is in bytes.
	Size int64 `json:"size"`
	// ETag makes sure that a device gets no mixture of two contents.
	ETag string `json:"etag"`
}

// Streams has the operations on streams, under AWS's names.
type Streams struct {
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// store has the files.
	store *s3.Store
	// cache has recently requested parts of files.
	cache *cache
	// createOp stores a new stream, and updateOp replaces the members of one that are not empty.
	// Both return the result.
	createOp, updateOp *shard.Op[*stream, *stream]
	// deleteOp removes a stream.
	deleteOp shard.Change[struct{}]
}

// New adds the operations.
func New(s *shard.Service, store *s3.Store) *Streams {
	return &Streams{
		shards: s, store: store, cache: newCache(store),
		createOp: shard.NewOp(s, "create-stream", create),
		updateOp: shard.NewOp(s, "update-stream", update),
		deleteOp: shard.NewChange(s, "delete-stream", remove),
	}
}

func create(tx *shard.Tx, in *stream) (*stream, error) {
	old := records.Get(tx)
	if old != nil && old.ChangeID == in.ChangeID {
		return old, nil
	}
	if old != nil {
		return nil, iot.Exists.Errorf("the stream %s exists", tx.Key)
	}
	in.Revision = 1
	in.Created = tx.Now.Unix()
	in.Updated = in.Created
	records.Put(tx, in)
	return in, nil
}

func update(tx *shard.Tx, in *stream) (*stream, error) {
	s := records.Get(tx)
	if s == nil {
		return nil, iot.Missing("stream", tx.Key)
	}
	if s.ChangeID == in.ChangeID {
		return s, nil
	}
	s.ChangeID = in.ChangeID
	s.Revision++
	s.Description = cmp.Or(in.Description, s.Description)
	s.RoleARN = cmp.Or(in.RoleARN, s.RoleARN)
	if len(in.Files) > 0 {
		s.Files = in.Files
	}
	s.Updated = tx.Now.Unix()
	records.Put(tx, s)
	return s, nil
}

func remove(tx *shard.Tx, _ struct{}) error {
	if records.Load(tx) == nil {
		return iot.Missing("stream", tx.Key)
	}
	records.Put(tx, nil)
	return nil
}

// SetMemoryLimit derives the size of the cache from memory_limit, which is 0 if there is none.
func (s *Streams) SetMemoryLimit(limit int64) { s.cache.setMemoryLimit(limit) }

// Close ends the reads that are under way.
func (s *Streams) Close() { s.cache.close() }

// Purge removes the streams of a tenant.
func (s *Streams) Purge(c iot.Call) error { return records.Purge(s.shards, c, nil) }

// StreamID has the parameters of the API calls that need only the id of a stream.
type StreamID struct {
	ID string `json:"streamId"`
}

// Definition has the parameters of the API calls CreateStream and UpdateStream.
type Definition struct {
	StreamID
	// Description is free text.
	Description string `json:"description"`
	// Files are the files of the stream. An update without them keeps the files.
	Files []File `json:"files"`
	// RoleARN is stored, but has no effect.
	RoleARN string `json:"roleArn"`
}

// CreateStream creates a stream of objects that exist in the store.
func (s *Streams) CreateStream(c iot.Call, in *Definition) (iot.Object, error) {
	if len(in.Files) == 0 {
		return nil, iot.InvalidRequest.Errorf("expected 1 to %d files", maxFiles)
	}
	return s.define(c, in, s.createOp)
}

// UpdateStream changes a stream, and raises its version.
func (s *Streams) UpdateStream(c iot.Call, in *Definition) (iot.Object, error) {
	return s.define(c, in, s.updateOp)
}

// define checks a definition, looks its files up in the store, and runs op with the result.
func (s *Streams) define(
	c iot.Call, in *Definition, op *shard.Op[*stream, *stream],
) (iot.Object, error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	record := &stream{ChangeID: registry.NewID(), Description: in.Description, RoleARN: in.RoleARN}
	for _, f := range in.Files {
		part, err := s.store.Read(c, f.Object, "", 0, 1)
		if err != nil {
			return nil, err
		}
		if part.Size > maxFileSize {
			return nil, iot.LimitExceeded.Errorf("%.200q: expected a file of at most 24 MiB; "+
				"use a presigned URL for a larger one", f.Object)
		}
		record.Files = append(record.Files, file{f, part.Size, part.ETag})
	}
	record, err := op.Do(c, in.ID, record)
	if err != nil {
		return nil, err
	}
	return record.summary(in.ID), nil
}

func (in *Definition) check() error {
	if len(in.Files) > maxFiles {
		return iot.InvalidRequest.Errorf("expected 1 to %d files", maxFiles)
	}
	if len(in.Description) > maxDescription || len(in.RoleARN) > maxRoleARN {
		return iot.InvalidRequest.Errorf("the description or the roleArn is too long")
	}
	for i, f := range in.Files {
		isRepeated := slices.ContainsFunc(in.Files[:i],
			func(other File) bool { return other.ID == f.ID })
		if f.ID < 0 || f.ID > maxFileID || isRepeated {
			return iot.InvalidRequest.Errorf("fileId %d: expected 0 to %d, and each id once", f.ID,
				maxFileID)
		}
	}
	return streamID.Check(in.ID)
}

// summary returns the stream as a list shows it.
func (s *stream) summary(id string) iot.Object {
	return iot.Object{
		"streamId": id, "streamArn": iot.ARN("stream/" + id), "streamVersion": s.Revision,
	}.With("description", s.Description)
}

// DescribeStream returns a stream with its files.
func (s *Streams) DescribeStream(c iot.Call, in *StreamID) (iot.Object, error) {
	record, err := records.Require(s.shards, c, "stream", in.ID)
	if err != nil {
		return nil, err
	}
	return iot.Object{"streamInfo": record.summary(in.ID).With("roleArn", record.RoleARN).
		With("files", iot.Map(record.Files, func(f file) File { return f.File })).
		With("createdAt", record.Created).With("lastUpdatedAt", record.Updated)}, nil
}

// Query has the parameters of the API call ListStreams.
type Query struct {
	iot.Page
	// Ascending changes nothing, because lists are always in the order of their names.
	Ascending bool `json:"isAscendingOrder"`
}

// ListStreams returns streams in the order of their ids.
func (s *Streams) ListStreams(c iot.Call, in *Query) (iot.Object, error) {
	items, next, err := records.List(s.shards, c, "", in.Page,
		shard.Items(func(id string, record *stream) any { return record.summary(id) }))
	return iot.Object{"streams": items}.With("nextToken", next), err
}

// DeleteStream deletes a stream. Its objects stay in the store.
func (s *Streams) DeleteStream(c iot.Call, in *StreamID) (iot.Object, error) {
	return nil, s.deleteOp.Do(c, in.ID, struct{}{})
}
