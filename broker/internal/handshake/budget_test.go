package handshake

import (
	"errors"
	"testing"
)

type client struct {
	*Share
	isClosed bool
}

func (c *client) Close(error) { c.isClosed = true }

func TestOnlyAClientThatOwesBytesLosesItsMemory(t *testing.T) {
	t.Parallel()
	b := &Budget{Limit: func() int { return 300 }, Err: errors.New("no memory")}
	join := func(bytes int, isReceiving bool) (*client, error) {
		c := new(client)
		c.Share = b.Join(c)
		return c, errors.Join(c.SetReceiving(isReceiving), c.Hold(allowance+bytes))
	}
	mustJoin := func(bytes int, isReceiving bool) *client {
		c, err := join(bytes, isReceiving)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	answered, older, newer := mustJoin(100, false), mustJoin(100, true), mustJoin(100, true)
	mustJoin(0, true)
	mustJoin(100, false)
	if answered.isClosed || !older.isClosed || newer.isClosed {
		t.Errorf("closed: %t, %t, %t", answered.isClosed, older.isClosed, newer.isClosed)
	}
	if older.SetReceiving(false) == nil {
		t.Error("a client goes on after it has lost its memory")
	}
	if _, err := join(101, false); !errors.Is(err, b.Err) {
		t.Errorf("a client that cannot fit gets %v", err)
	}
	answered.Release()
	mustJoin(200, false)
}
