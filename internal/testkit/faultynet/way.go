package faultynet

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// Weather is how the network is in one direction. Its zero value is without faults.
type Weather struct {
	Held   bool          // nothing arrives until this ends, and nobody is told
	Delay  time.Duration // of everything
	Rate   int           // bytes a second; 0: as many as there are
	Breaks int           // one of so many pieces ends its connection; 0: none does
}

// Way is one direction of the network. Several connections may use it.
type Way struct {
	mu      sync.Mutex
	weather Weather
	free    chan struct{} // closed when Held ends; nil: nobody waits for that
	random  rand.PCG      // chooses the pieces that end their connections
}

// Seed sets the seed that decides which pieces end their connections. A new Way has the seed 0.
func (w *Way) Seed(seed uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.random.Seed(seed, 0)
}

// breaks reports whether the next piece ends its connection.
func (w *Way) breaks() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.weather.Breaks > 0 && rand.New(&w.random).IntN(w.weather.Breaks) == 0
}

// Set changes the weather.
func (w *Way) Set(to Weather) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.weather = to
	if !to.Held && w.free != nil {
		close(w.free)
		w.free = nil
	}
}

// Weather returns the weather of now.
func (w *Way) Weather() Weather {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.weather
}

// open waits until the way is not held.
func (w *Way) open() Weather {
	for {
		w.mu.Lock()
		now := w.weather
		if !now.Held {
			w.mu.Unlock()
			return now
		}
		if w.free == nil {
			w.free = make(chan struct{})
		}
		free := w.free
		w.mu.Unlock()
		<-free
	}
}

// piece is some data on its way, and why nothing comes after it.
type piece struct {
	data []byte
	due  time.Time
	err  error
}

var errBroken = errors.New("the network has ended the connection")

// Carry copies from one TCP connection to another one until that ends. If only this direction ends,
// the other one goes on.
func (w *Way) Carry(to, from net.Conn) {
	pieces := make(chan piece, 64)
	go w.take(pieces, from)
	for p := range pieces {
		if early := time.Until(p.due); early > 0 {
			time.Sleep(early)
		}
		now := w.open()
		if len(p.data) > 0 {
			if _, err := to.Write(p.data); err != nil {
				p.err = err
			}
		}
		switch {
		case errors.Is(p.err, io.EOF):
			_ = to.(*net.TCPConn).CloseWrite()
		case p.err != nil:
			closeAll([]net.Conn{to, from})
		case now.Rate > 0:
			time.Sleep(time.Duration(len(p.data)) * time.Second / time.Duration(now.Rate))
		}
	}
}

// take reads pieces until the connection ends.
func (w *Way) take(pieces chan<- piece, from net.Conn) {
	defer close(pieces)
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		now := w.Weather()
		if err == nil && w.breaks() {
			err = errBroken
		}
		pieces <- piece{slices.Clone(buffer[:n]), time.Now().Add(now.Delay), err}
		if err != nil {
			return
		}
	}
}
