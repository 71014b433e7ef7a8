// Package mosquittodb reads the file mosquitto.db. Mosquitto writes this file to keep sessions,
// subscriptions, queued messages and retained messages while it is stopped. The package supports
// the formats 3 to 6, which Mosquitto 1.0 to 2.1 write.
//
// A file has a header of 23 bytes, and after it chunks until the end. The header has 15 bytes that
// are always the same, 4 bytes for a checksum that Mosquitto never computes, and 4 bytes for the
// format. A chunk has a type, a length, and as many bytes as the length says.
//
// Strings and lengths are in network byte order. But identifiers and times have the byte order of
// the machine that wrote the file. The package can still read the files of any machine: it only
// compares identifiers with others in the same file, and a time in the wrong byte order is
// impossibly late.
//
// The package does not interpret the data: it does not drop expired messages, and does not look up
// the identifiers. It does not open files. The data may be damaged or malicious. So the package
// allocates memory only for bytes that it has read, and never for a length that the file announces.
package mosquittodb

import (
	"errors"
	"fmt"
	"io"
)

// DB is the content of a file. Each slice has the order of the file.
type DB struct {
	Version int   // the format, 3 to 6; 0: the file is empty
	Size    int64 // size of the file in bytes
	// Shutdown says that Mosquitto wrote the file when it stopped. Otherwise it wrote the file
	// while it ran, by autosave or SIGUSR1, and later changes are missing.
	Shutdown bool

	Messages      []Message
	Clients       []Client
	Deliveries    []Delivery
	Subscriptions []Subscription
	Retained      []Retained
}

// Message is an application message. Deliveries and retained messages refer to it by its ID.
type Message struct {
	Offset   int64  // of its chunk in the file
	ID       uint64 // only for comparison with other identifiers in the same file
	Expires  int64  // seconds since 1970; 0: never
	ClientID string // of the publisher
	Username string // of the publisher
	Port     uint16 // of the publisher's listener; 0: unknown
	SourceID uint16 // packet identifier in the publisher's PUBLISH
	QoS      byte
	Retain   bool
	Topic    string
	Payload  []byte
	// Properties are the encoded properties of MQTT 5, without their length.
	Properties []byte
}

// Client is a session.
type Client struct {
	Offset     int64
	ID         string
	Username   string
	Port       uint16 // of the client's listener; 0: unknown
	LastID     uint16 // the last packet identifier that Mosquitto used for the client
	Expiry     uint32 // Session Expiry Interval in seconds; in formats 3 and 4 always ExpiryNever
	Expires    int64  // seconds since 1970; 0: unknown, because the client was connected
	Disconnect int64  // in formats 3 and 4: when the client disconnected, in seconds since 1970
}

// ExpiryNever is the Session Expiry Interval of a session that does not expire.
const ExpiryNever = 0xFFFFFFFF

// Direction says whether a client has sent a message or is to receive it.
type Direction byte

// The directions.
const (
	In  Direction = 0 // from the client, with QoS 2, not released yet
	Out Direction = 1 // to the client
)

// State is the state of a delivery.
type State byte

// The states that a file can contain. In one of the Publish states, the message must be sent. Its
// Dup flag says whether it was sent before.
const (
	Invalid State = iota
	PublishQoS0
	PublishQoS1
	WaitForPuback
	PublishQoS2
	WaitForPubrec
	ResendPubrel
	WaitForPubrel
	ResendPubcomp
	WaitForPubcomp
	SendPubrec
	Queued
)

// Delivery is a message from or to a client that is not completely acknowledged.
type Delivery struct {
	Offset         int64
	ClientID       string
	Message        uint64 // the ID of the message
	PacketID       uint16
	QoS            byte
	Retain         bool
	Dup            bool
	Direction      Direction
	State          State
	SubscriptionID uint32 // 0: none
}

// Subscription is a subscription of a client.
type Subscription struct {
	Offset   int64
	ClientID string
	Filter   string
	Options  byte // Subscription Options as in SUBSCRIBE; in formats 3 and 4 only the QoS
	ID       uint32
}

// Retained says that a message is the retained message of its topic.
type Retained struct {
	Offset  int64
	Message uint64 // the ID of the message
}

// Error says what is wrong with a file, and where.
type Error struct {
	Offset int64 // in bytes from the beginning of the file
	What   string
}

func (e *Error) Error() string { return fmt.Sprintf("offset %d: %s", e.Offset, e.What) }

// magic is at the beginning of every file.
const magic = "\x00\xb5\x00mosquitto db"

// The oldest and the newest format that the package supports.
const (
	oldestVersion = 3
	newestVersion = 6
)

// Read reads a whole file. If the file is wrong, Read returns an *Error and no data. An empty file
// is valid and has no content: an operator may have created it for Mosquitto, or Mosquitto could
// not write it because the disk was full.
func Read(r io.Reader) (*DB, error) {
	s := &source{r: r}
	db := &DB{}
	err := s.header(db)
	if errors.Is(err, io.EOF) {
		return db, nil
	}
	if err != nil {
		return nil, err
	}
	l := layoutOf(db.Version)
	for first := true; ; first = false {
		c, err := s.chunk(l)
		if errors.Is(err, io.EOF) {
			db.Size = s.offset
			return db, nil
		}
		if err != nil {
			return nil, err
		}
		if first != (c.kind == kindConfig) {
			return nil, c.wrong("expected the chunk of settings first, and once")
		}
		if err := l.read(db, c); err != nil {
			return nil, err
		}
	}
}
