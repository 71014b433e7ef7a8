package wire

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/uniomq/unio/store"
)

// The stores of a cluster send their commands to each other, and one of them may be older than the
// others. So each command begins with its Op and the version of its fields. If the fields of a
// command change, its version goes up, and the earlier one stays readable. Nothing else may change.
const version = 1

// UnknownError is the error for a command of a newer program.
type UnknownError struct{ Op, Version byte }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("command %d in version %d is not known here: it is from a newer version of Unio",
		e.Op, e.Version)
}

// Flags of Enqueue, besides FlagRetain and the QoS.
const (
	flagSame   = 1 << 3 // the message is that of the command before
	flagGroup  = 1 << 4
	flagLimits = 1 << 5
)

// AppendCommands appends the commands of a transaction, without their results.
func AppendCommands(b []byte, cs []store.Command) []byte {
	b = binary.AppendUvarint(b, uint64(len(cs)))
	var last *store.Message
	for i := range cs {
		b = appendCommand(b, &cs[i], last)
		last = nil
		if cs[i].Op == store.Enqueue {
			last = cs[i].Delivery.Message
		}
	}
	return b
}

func appendCommand(b []byte, c *store.Command, last *store.Message) []byte {
	b = append(b, byte(c.Op), version)
	switch c.Op {
	case store.Retain:
		return AppendSized(b, c.Delivery.Message)
	case store.Put, store.Delete:
		return AppendText(AppendText(AppendText(b, c.Value.Table), c.Value.Key), c.Value.Data)
	default:
	}
	b = binary.BigEndian.AppendUint64(b, uint64(c.Ref))
	switch c.Op {
	case store.Enqueue:
		return appendEnqueue(b, c, last)
	case store.SetReleased, store.Unrelease, store.Unsend:
		b = binary.AppendUvarint(b, c.Ordinal)
	case store.SetSent:
		b = binary.AppendUvarint(binary.AppendUvarint(b, c.Ordinal), c.Total)
		b = binary.AppendUvarint(b, uint64(c.PacketID))
	case store.Settle, store.Forget:
		b = binary.AppendUvarint(binary.AppendUvarint(b, c.Ordinal), c.Total)
		b = append(binary.AppendUvarint(b, uint64(c.PacketID)), byte(c.Delivery.State))
		b = binary.AppendUvarint(b, uint64(c.Body))
	case store.Receive:
		b = binary.AppendUvarint(b, uint64(c.PacketID))
		b = binary.BigEndian.AppendUint64(b, c.Digest)
	case store.Release:
		b = binary.AppendUvarint(b, uint64(c.PacketID))
	case store.Subscribe:
		b = AppendSubscription(AppendText(b, c.Subscription.Filter), c.Subscription)
	case store.Unsubscribe:
		b = AppendText(b, c.Subscription.Filter)
	case store.Detach:
		b = binary.AppendUvarint(AppendTime(AppendTime(b, c.At), c.WillAt), uint64(c.Expiry))
	case store.Send:
		b = AppendText(b, c.Value.Data)
	case store.Once:
		b = binary.AppendUvarint(binary.BigEndian.AppendUint64(b, c.Source), c.Ordinal)
	case store.Begin:
		b = AppendTime(binary.AppendUvarint(b, c.Ordinal), c.At)
	default: // ClearWill and Remove need no more
	}
	return b
}

func appendEnqueue(b []byte, c *store.Command, last *store.Message) []byte {
	d := &c.Delivery
	flags := d.QoS
	if d.Retain {
		flags |= FlagRetain
	}
	if d.Message == last {
		flags |= flagSame
	}
	if d.Group != "" {
		flags |= flagGroup
	}
	if c.Limit != (store.Limit{}) {
		flags |= flagLimits
	}
	b = binary.AppendUvarint(append(b, flags), uint64(d.SubscriptionID))
	if d.Group != "" {
		b = AppendText(b, d.Group)
	}
	if flags&flagLimits != 0 {
		b = binary.AppendUvarint(b, uint64(c.Limit.Messages))
		b = binary.AppendUvarint(b, uint64(c.Limit.Bytes))
	}
	if d.Message != last {
		b = AppendSized(b, d.Message)
	}
	return b
}

// Commands reads the commands of a transaction. The error may be an UnknownError.
func (d *Decoder) Commands() ([]store.Command, error) { return d.CommandsInto([]store.Command{}) }

// CommandsInto is Commands, but uses the memory of buffer if that is enough.
func (d *Decoder) CommandsInto(buffer []store.Command) ([]store.Command, error) {
	n := d.Uint()
	if n > uint64(len(d.P)) { // each command has more than one byte
		d.fail()
		return nil, d.Err()
	}
	cs := slices.Grow(buffer[:0], int(n))[:n]
	clear(cs)
	var last *store.Message
	for i := range cs {
		if err := d.command(&cs[i], last); err != nil {
			return nil, err
		}
		last = nil
		if cs[i].Op == store.Enqueue {
			last = cs[i].Delivery.Message
		}
	}
	return cs, d.Err()
}

func (d *Decoder) command(c *store.Command, last *store.Message) error {
	op, v := d.Byte(), d.Byte()
	if d.Bad {
		return d.Err()
	}
	c.Op = store.Op(op)
	if v != version || c.Op < store.Enqueue || c.Op > store.Begin {
		return &UnknownError{Op: op, Version: v}
	}
	switch c.Op {
	case store.Retain:
		c.Delivery.Message = d.Sized()
		return d.Err()
	case store.Put, store.Delete:
		c.Value = &store.Value{Table: d.Text(), Key: d.Text(), Data: d.data()}
		return d.Err()
	default:
	}
	c.Ref = store.Ref(d.Fixed())
	switch c.Op {
	case store.Enqueue:
		d.enqueue(c, last)
	case store.SetReleased, store.Unrelease, store.Unsend:
		c.Ordinal = d.Uint()
	case store.SetSent:
		c.Ordinal, c.Total, c.PacketID = d.Uint(), d.Uint(), uint16(d.Uint())
	case store.Settle, store.Forget:
		c.Ordinal, c.Total, c.PacketID = d.Uint(), d.Uint(), uint16(d.Uint())
		c.Delivery.State, c.Body = store.State(d.Byte()), store.Ref(d.Uint())
	case store.Receive:
		c.PacketID, c.Digest = uint16(d.Uint()), d.Fixed()
	case store.Release:
		c.PacketID = uint16(d.Uint())
	case store.Subscribe:
		c.Subscription = d.Subscription(d.Text())
	case store.Unsubscribe:
		c.Subscription.Filter = d.Text()
	case store.Detach:
		c.At, c.WillAt, c.Expiry = d.Time(), d.Time(), uint32(d.Uint())
	case store.Send:
		c.Value = &store.Value{Data: d.data()}
	case store.Once:
		c.Source, c.Ordinal = d.Fixed(), d.Uint()
	case store.Begin:
		c.Ordinal, c.At = d.Uint(), d.Time()
	default: // ClearWill and Remove have no more
	}
	return d.Err()
}

func (d *Decoder) enqueue(c *store.Command, last *store.Message) {
	to := &c.Delivery
	flags := d.Byte()
	to.QoS, to.Retain, to.SubscriptionID = flags&3, flags&FlagRetain != 0, uint32(d.Uint())
	if flags&flagGroup != 0 {
		to.Group = d.Text()
	}
	if flags&flagLimits != 0 {
		c.Limit = store.Limit{Messages: int(d.Uint()), Bytes: int64(d.Uint())}
	}
	if flags&flagSame == 0 {
		to.Message = d.Sized()
		return
	}
	if to.Message = last; last == nil {
		d.fail()
	}
}

// data reads a copy of what AppendText has written. It is not nil.
func (d *Decoder) data() []byte { return append([]byte{}, d.Bytes(d.Uint())...) }

// AppendAttach appends a request for a session, without its owner. Only programs that know level 7
// can read a request with KnowsUser.
func AppendAttach(b []byte, a *store.Attach) []byte {
	var flags byte
	for i, set := range [...]bool{
		a.Clean, a.Keep, a.Will != nil, a.Will != nil && a.Will.HasExpiry, a.KnowsUser,
	} {
		if set {
			flags |= 1 << i
		}
	}
	b = AppendText(AppendText(append(b, version, flags), a.ClientID), a.MountPoint)
	b = AppendTime(binary.AppendUvarint(b, uint64(a.Expiry)), a.Now)
	if a.KnowsUser {
		b = AppendText(b, a.Username)
	}
	if a.Will == nil {
		return b
	}
	at := len(b)
	b = AppendWill(append(b, 0, 0, 0, 0), a.Will)
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	return b
}

// Attach reads a request for a session.
func (d *Decoder) Attach() (store.Attach, error) {
	v, flags := d.Byte(), d.Byte()
	if !d.Bad && v != version {
		return store.Attach{}, &UnknownError{Version: v}
	}
	a := store.Attach{
		Clean: flags&1 != 0, Keep: flags&2 != 0, ClientID: d.Text(), MountPoint: d.Text(),
		Expiry: uint32(d.Uint()), Now: d.Time(), KnowsUser: flags&16 != 0,
	}
	if a.KnowsUser {
		a.Username = d.Text()
	}
	if flags&4 != 0 {
		size := d.Bytes(4)
		if d.Bad {
			return a, d.Err()
		}
		in := Decoder{P: d.Bytes(uint64(binary.BigEndian.Uint32(size)))}
		a.Will = in.Will(flags&8 != 0)
		d.Bad = d.Bad || in.Bad
	}
	return a, d.Err()
}
