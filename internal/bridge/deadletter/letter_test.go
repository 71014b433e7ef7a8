package deadletter

import (
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

func sample() Letter {
	m := &store.Message{
		Topic: "sensors/1", Payload: []byte("21.5"), Properties: []byte{1, 1}, ClientID: "meter",
		Username: "ann", QoS: 2, Retain: true, Accepted: 1_700_000_000_000,
	}
	return Letter{
		Delivery: store.Delivery{Ordinal: 26, Message: m, QoS: 1, Retain: true},
		Failed:   time.UnixMilli(1_700_000_001_000), Cause: "not authorized",
	}
}

func TestLettersKeepTheirFormat(t *testing.T) {
	t.Parallel()
	letter := sample()
	now := fmt.Sprintf("%s %q %x\n", table, keyOf("local.cloud", letter.Ordinal), letter.encode())
	was := string(golden.Read(t, fmt.Sprintf("letter-%d.txt", format.BridgeLetter), []byte(now)))
	if was != now {
		t.Errorf("got %s, want %s", now, was)
	}
	data, err := hex.DecodeString(strings.Fields(was)[2])
	if err != nil {
		t.Fatal(err)
	}
	got, err := decode(letter.Ordinal, data)
	if err != nil || !reflect.DeepEqual(got, letter) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestANewerOrDamagedLetterIsAnError(t *testing.T) {
	t.Parallel()
	data := new(sample()).encode()
	for _, damaged := range [][]byte{nil, data[:5], data[:len(data)/2]} {
		if _, err := decode(1, damaged); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%x: got %v", damaged, err)
		}
	}
	data[0]++
	if _, err := decode(1, data); !errors.Is(err, format.ErrNewer) {
		t.Errorf("got %v", err)
	}
}
