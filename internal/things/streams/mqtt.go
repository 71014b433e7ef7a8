package streams

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
)

// The limits of AWS on requests. Sizes are in bytes.
const (
	minBlockSize = 256
	// maxResponse is the size of the largest block, and of all blocks for one request.
	maxResponse = 128 << 10
	// maxBlocks bounds the offset and the number of blocks.
	maxBlocks = maxFileSize / minBlockSize
	maxBitmap = maxBlocks / 8
	maxToken  = 64
)

const (
	// maxRequest is the size of the largest request, in bytes.
	maxRequest = 32 << 10
	// maxChunksPerRequest bounds what one request reads from the store. A device asks again for the
	// blocks that it has not got.
	maxChunksPerRequest = 8
	// maxWait bounds how long a request waits for its turn and for the store. The connection
	// handles no other packet meanwhile, and AWS's SDKs wait only 3 s for the response to a ping.
	maxWait = 1500 * time.Millisecond
)

// Topic is the parsed topic of a request: $aws/things/THING/streams/ID/OPERATION/FORMAT.
type Topic struct {
	// stream is the id of the stream.
	stream string
	// operation is describe or get.
	operation string
	// format is json or cbor.
	format string
}

// ParseTopic parses a topic without the tenant's prefix. It returns false unless that is the topic
// of a request that Serve knows.
func ParseTopic(topic string) (Topic, bool) {
	levels := strings.SplitN(topic, "/", 7)
	if len(levels) < 7 || levels[0] != "$aws" || levels[1] != "things" || levels[3] != "streams" {
		return Topic{}, false
	}
	t := Topic{stream: levels[4], operation: levels[5], format: levels[6]}
	return t, (t.operation == "describe" || t.operation == "get") &&
		(t.format == "json" || t.format == "cbor")
}

// Suffix returns the last two levels of the topic.
func (t Topic) Suffix() string { return t.operation + "/" + t.format }

// request is the payload of a device's request. A request to describe a stream has only Token.
type request struct {
	// Token is chosen by the device, and is repeated in the responses.
	Token string `json:"c"`
	// Revision is the version that the stream must have. It may be nil.
	Revision *int64 `json:"s"`
	// FileID selects the file.
	FileID *int64 `json:"f"`
	// BlockSize is in bytes.
	BlockSize int64 `json:"l"`
	// Offset is the number of the first block, from 0.
	Offset int64 `json:"o"`
	// Count is the highest number of blocks. Zero means as many as fit maxResponse.
	Count int64 `json:"n"`
	// Bitmap selects blocks from Offset on. If it is empty, all are selected.
	Bitmap bitmap `json:"b"`
}

// bitmap has a bit for each block. The lowest bit of the first byte is that of the first block.
type bitmap []byte

// UnmarshalJSON reads a string of hexadecimal digits, which may follow 0x.
func (b *bitmap) UnmarshalJSON(data []byte) (err error) {
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	*b, err = hex.DecodeString(strings.TrimPrefix(strings.ToLower(text), "0x"))
	return err
}

// UnmarshalCBOR reads a byte string, or else a text string as in JSON.
func (b *bitmap) UnmarshalCBOR(data []byte) (err error) {
	var text string
	if cbor.Unmarshal(data, &text) != nil {
		return cbor.Unmarshal(data, (*[]byte)(b))
	}
	*b, err = hex.DecodeString(strings.TrimPrefix(strings.ToLower(text), "0x"))
	return err
}

// exchange is one request while it is served.
type exchange struct {
	iot.Call
	Topic
	request
	// send is as in Serve.
	send func(levels string, payload []byte) bool
}

// Serve responds to a request. It calls send for each response, with the two levels that replace
// the last two of the request's topic. If send returns false, no further response follows.
func (s *Streams) Serve(
	c iot.Call, t Topic, payload []byte, send func(levels string, payload []byte) bool,
) {
	x := &exchange{Call: c, Topic: t, send: send}
	if err := s.serve(x, payload); err != nil {
		e := iot.ErrorOf(err)
		code := cmp.Or(mqttErrorCodes[e.Kind], string(e.Kind))
		x.respond("rejected", iot.Object{"o": code, "m": e.Message})
	}
}

// mqttErrorCodes has the error codes of responses that differ from the names of their kinds.
var mqttErrorCodes = map[iot.Kind]string{
	iot.VersionConflict: "VersionMismatch", iot.Unavailable: "InternalError",
	iot.Internal: "InternalError", iot.Throttling: "InternalError",
}

// respond sends a response in the format of the request, and reports whether it was sent.
func (x *exchange) respond(level string, o iot.Object) bool {
	marshal := plainjson.Marshal
	if x.format == "cbor" {
		marshal = cbor.Marshal
	}
	// Encoding cannot fail, because a response has only numbers, strings and bytes.
	payload, _ := marshal(o.With("c", x.Token))
	return x.send(level+"/"+x.format, payload)
}

func (s *Streams) serve(x *exchange, payload []byte) error {
	if err := x.decode(payload); err != nil {
		x.Token = ""
		return err
	}
	if err := streamID.Check(x.stream); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(x.Call, maxWait)
	defer cancel()
	bounded := iot.Call{Context: ctx, Tenant: x.Tenant}
	end, err := s.shards.BeginStreamRequest(bounded)
	if err != nil {
		return err
	}
	defer end()
	record, err := records.Require(s.shards, x.Call, "stream", x.stream)
	if err != nil {
		return err
	}
	if x.operation == "describe" {
		files := iot.Map(record.Files, func(f file) iot.Object {
			return iot.Object{"f": f.ID, "z": f.Size}
		})
		x.respond("description",
			iot.Object{"s": record.Revision, "d": record.Description, "r": files})
		return nil
	}
	f, err := x.findFile(record)
	if err != nil {
		return err
	}
	// The cache does not know that the tenant's folder may have changed.
	if err := s.store.Allow(x.Tenant, f.Object); err != nil {
		return err
	}
	return s.sendBlocks(bounded, x, f)
}

// decode parses the payload of the request, which may be empty.
func (x *exchange) decode(payload []byte) error {
	switch {
	case len(payload) == 0:
	case len(payload) > maxRequest:
		return iot.InvalidRequest.Errorf("expected a request of at most 32 KiB")
	case x.format == "cbor" && cbor.Wellformed(payload) != nil:
		return iot.Kind("InvalidCbor").Errorf("expected CBOR")
	case x.format == "cbor":
		if cbor.Unmarshal(payload, &x.request) != nil {
			return errMembers
		}
	case iot.CheckDepth(payload) != nil || !json.Valid(payload):
		return iot.Kind("InvalidJson").Errorf("expected JSON")
	case json.Unmarshal(payload, &x.request) != nil:
		return errMembers
	}
	if len(x.Token) > maxToken {
		return iot.InvalidRequest.Errorf("expected a client token of at most %d bytes", maxToken)
	}
	return nil
}

var errMembers = iot.InvalidRequest.Errorf("expected an object with text in c, whole numbers in " +
	"s, f, l, o and n, and in b pairs of hexadecimal digits or bytes of CBOR")

// findFile checks a request for blocks, and returns the file that it names.
func (r *request) findFile(s *stream) (*file, error) {
	switch {
	case r.FileID == nil:
		return nil, iot.InvalidRequest.Errorf("expected the id of a file in f")
	case r.BlockSize < minBlockSize || r.BlockSize > maxResponse:
		return nil, iot.Kind("BlockSizeOutOfBounds").Errorf(
			"expected a block size of %d to %d in l", minBlockSize, maxResponse)
	case r.Offset < 0 || r.Offset > maxBlocks:
		return nil, iot.Kind("OffsetOutOfBounds").Errorf("expected 0 to %d in o", maxBlocks)
	case r.Count < 0 || r.Count > maxBlocks:
		return nil, iot.Kind("BlockCountLimitExceeded").Errorf("expected 0 to %d in n", maxBlocks)
	case len(r.Bitmap) > maxBitmap:
		return nil, iot.Kind("BlockBitmapLimitExceeded").Errorf("expected at most %d bytes in b",
			maxBitmap)
	}
	if err := iot.CheckVersion(r.Revision, s.Revision); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(s.Files, func(f file) bool { return f.ID == *r.FileID })
	if i < 0 {
		return nil, iot.NotFound.Errorf("the stream has no file %d", *r.FileID)
	}
	return &s.Files[i], nil
}

// blocks returns the numbers of the blocks that the request gets of a file with some bytes.
func (r *request) blocks(fileSize int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		left := min(cmp.Or(r.Count, maxBlocks), maxResponse/r.BlockSize)
		for i := int64(0); left > 0 && (r.Offset+i)*r.BlockSize < fileSize; i++ {
			if len(r.Bitmap) > 0 && i/8 >= int64(len(r.Bitmap)) {
				return
			}
			if len(r.Bitmap) > 0 && r.Bitmap[i/8]&(1<<(i%8)) == 0 {
				continue
			}
			if !yield(r.Offset + i) {
				return
			}
			left--
		}
	}
}

// sendBlocks sends the requested blocks of a file, each in a message of its own. It waits for the
// store until c ends.
func (s *Streams) sendBlocks(c iot.Call, x *exchange, f *file) error {
	reader := fileReader{cache: s.cache, file: f}
	for i := range x.blocks(f.Size) {
		offset := i * x.BlockSize
		block, err := reader.read(c, offset, min(x.BlockSize, f.Size-offset))
		if err != nil {
			return err
		}
		sent := x.respond("data", iot.Object{"f": f.ID, "l": len(block), "i": i, "p": block})
		if !sent || reader.chunks >= maxChunksPerRequest {
			break
		}
	}
	if reader.chunks == 0 {
		return iot.NotFound.Errorf("the file has none of these blocks")
	}
	return nil
}

// fileReader reads the blocks of one request from the chunks of a file.
type fileReader struct {
	cache *cache
	file  *file
	// chunk is the chunk that was last used, or nil, and index is its number.
	chunk []byte
	index int64
	// chunks is the number of chunks that have been used.
	chunks int
}

// read returns a range of the file, which must be within it.
func (r *fileReader) read(c iot.Call, offset, length int64) ([]byte, error) {
	var block []byte
	for end := offset + length; offset < end; {
		if index := offset / chunkSize; r.chunk == nil || index != r.index {
			chunk, err := r.cache.get(c, r.file, index)
			if err != nil {
				return nil, err
			}
			r.chunk = chunk
			r.index = index
			r.chunks++
		}
		from := offset % chunkSize
		n := min(end-offset, chunkSize-from)
		block = append(block, r.chunk[from:from+n]...)
		offset += n
	}
	return block, nil
}
