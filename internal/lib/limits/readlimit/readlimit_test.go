package readlimit

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// hesitant returns pieces of any size, with timeouts between them.
type hesitant struct {
	io.Reader
	random *rand.Rand
}

func (h hesitant) Read(p []byte) (int, error) {
	if h.random.IntN(4) == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return h.Reader.Read(p[:1+h.random.IntN(len(p))])
}

func TestValidFramesPassUnchanged(t *testing.T) {
	random := testenv.Random(t)
	var sent strings.Builder
	for range 200 {
		text := strings.Repeat("$9", random.IntN(2*bufferSize))
		fmt.Fprintf(&sent, "*2\r\n+%s\r\n$%d\r\n%[1]s\r\n", text, len(text))
	}
	r := NewReader(hesitant{strings.NewReader(sent.String()), random}, NewBudget(Default), Redis)
	var got strings.Builder
	_, err := io.Copy(&got, r)
	for errors.Is(err, os.ErrDeadlineExceeded) {
		_, err = io.Copy(&got, r)
	}
	if err != nil || got.String() != sent.String() {
		t.Errorf("got %d of %d bytes: %v", got.Len(), sent.Len(), err)
	}
}

func TestNoByteOfARefusedFrameIsPassedOn(t *testing.T) {
	r := NewReader(strings.NewReader("+OK\r\n$96\r\n"), NewBudget(100), Redis)
	got, err := io.ReadAll(r)
	if string(got) != "+OK\r\n" || !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %q, %v", got, err)
	}
	r.Renew(1000)
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("afterwards: %v", err)
	}
}
