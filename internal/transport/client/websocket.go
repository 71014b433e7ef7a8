package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"

	"github.com/coder/websocket"

	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// WebSocketError is the error of a failed WebSocket handshake.
type WebSocketError struct{ Err error }

// Error returns the cause.
func (e *WebSocketError) Error() string { return "WebSocket handshake: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *WebSocketError) Unwrap() error { return e.Err }

// upgrade performs the WebSocket handshake over conn. It always offers the sub-protocol mqtt:
// servers accept it for MQTT 3.1, too.
func upgrade(ctx context.Context, conn net.Conn, host, path string) (net.Conn, error) {
	target, err := url.Parse(path)
	if err != nil {
		return nil, &WebSocketError{err}
	}
	target.Scheme, target.Host = "ws", host // TLS, if any, is below conn
	client := &http.Client{
		Transport: &http.Transport{
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				return conn, nil
			},
			DisableKeepAlives: true, MaxResponseHeaderBytes: readlimit.MaxHeader,
		},
		// a redirection is an answer like other refusals, because it needs another connection
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	ws, response, err := websocket.Dial(ctx, target.String(), &websocket.DialOptions{
		HTTPClient: client, Subprotocols: []string{"mqtt"},
	})
	if response != nil && response.Body != nil {
		defer response.Body.Close()
	}
	if err != nil {
		return nil, &WebSocketError{refusal(response, err)}
	}
	ws.SetReadLimit(-1) // package client limits the packets
	return &webSocket{Conn: conn, ws: ws}, nil
}

// refusal returns why a server did not upgrade the connection. It leaves out the URL, which may
// contain a token.
func refusal(response *http.Response, err error) error {
	request, _ := errors.AsType[*url.Error](err)
	switch {
	case response != nil && response.StatusCode != http.StatusSwitchingProtocols:
		return fmt.Errorf("the server answered %s", response.Status)
	case errors.Is(err, io.EOF), errno.Is(err, syscall.ECONNRESET):
		return errors.New("the server closed the connection without an answer")
	case request != nil:
		return request.Err
	}
	return err
}

// webSocket sends and receives a stream of bytes in WebSocket's messages. The addresses and the
// deadlines are those of the connection below. An expired deadline ends the connection.
type webSocket struct {
	net.Conn
	ws      *websocket.Conn
	message io.Reader // the rest of the message that is being read; nil: there is none
}

// Read reads from the current message, or from the next one. [MQTT-6.0.0-2] allows packets to begin
// and end anywhere in them.
func (w *webSocket) Read(p []byte) (int, error) {
	for {
		if w.message == nil {
			kind, message, err := w.ws.Reader(context.Background())
			status := websocket.CloseStatus(err)
			switch {
			case status == websocket.StatusNormalClosure, status == websocket.StatusGoingAway:
				return 0, io.EOF
			case err != nil:
				return 0, err
			case kind != websocket.MessageBinary: // [MQTT-6.0.0-1]
				return 0, errors.New("the server sent text over WebSocket: expected binary data")
			}
			w.message = message
		}
		n, err := w.message.Read(p)
		if errors.Is(err, io.EOF) {
			w.message, err = nil, nil
		}
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
	}
}

// Write sends p as one message.
func (w *webSocket) Write(p []byte) (int, error) {
	if err := w.ws.Write(context.Background(), websocket.MessageBinary, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close closes the connection without WebSocket's closing handshake, which would wait for the
// server. MQTT has its own message for the end.
func (w *webSocket) Close() error { return w.ws.CloseNow() }
