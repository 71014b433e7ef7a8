package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/transport/httpserver"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func (s *Server) topicOf(r *http.Request) (name string, ok bool) {
	name, ok = strings.CutPrefix(r.URL.Path, "/topics/")
	return name, ok && s.o.Broker != nil
}

// serveTopic publishes, or returns a retained message, with the permissions of the client.
func (s *Server) serveTopic(w http.ResponseWriter, r *http.Request, name string) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	if s.csrf.Check(r) != nil {
		refuse(w, http.StatusForbidden, "Requests for another site are refused.\n")
		return
	}
	c, err := s.client(r)
	if errors.Is(err, mqtt.ServerUnavailable) || errors.Is(err, mqtt.ServerBusy) {
		refuse(w, http.StatusServiceUnavailable, unavailable)
		return
	}
	if err != nil || !isText(c.Username) ||
		!s.allowed(broker.Access{Client: c, Action: broker.ActionConnect}) {
		h.Set("WWW-Authenticate", `Basic realm="Unio API", charset="UTF-8"`)
		refuse(w, http.StatusUnauthorized, notAuthorized)
		return
	}
	httpserver.KeepFor(r, ownerOf(r, c))
	ctx, cancel := context.WithTimeout(r.Context(), s.o.Timeout)
	defer cancel()
	switch v := s.o.Broker.Visit(c); r.Method {
	case http.MethodPost:
		err = s.publish(ctx, w, r, v, name)
	case http.MethodGet, http.MethodHead:
		err = retained(ctx, w, v, name)
	default:
		h.Set("Allow", "GET, HEAD, POST")
		refuse(w, http.StatusMethodNotAllowed, invalidMethod)
	}
	if code, _ := errors.AsType[mqtt.ReasonCode](err); statuses[code] != 0 {
		answer(w, statuses[code], err.Error()+"\n")
	} else if err != nil { // it may name a backend
		answer(w, http.StatusServiceUnavailable, unavailable)
	}
}

// isText reports whether an MQTT client could have sent a string.
func isText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

const unavailable = "The broker cannot do this now. Retry later.\n"

var statuses = map[mqtt.ReasonCode]int{
	mqtt.MalformedPacket: http.StatusBadRequest, mqtt.TopicNameInvalid: http.StatusBadRequest,
	mqtt.RetainNotSupported: http.StatusBadRequest, mqtt.NotAuthorized: http.StatusForbidden,
	mqtt.PacketTooLarge:       http.StatusRequestEntityTooLarge,
	mqtt.PayloadFormatInvalid: http.StatusUnprocessableEntity,
	mqtt.QuotaExceeded:        http.StatusTooManyRequests,
	mqtt.MessageRateTooHigh:   http.StatusTooManyRequests,
}

var errQuery = fmt.Errorf("expected only qos=0, 1 or 2 and retain=true or false: %w",
	mqtt.MalformedPacket)

func (s *Server) publish(
	ctx context.Context, w http.ResponseWriter, r *http.Request, v broker.Visit, name string,
) error {
	m := store.Message{Topic: name, QoS: 1}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return errQuery
	}
	for key, values := range query {
		value := strings.Join(values, ",")
		if key == "qos" && (value == "0" || value == "1" || value == "2") {
			m.QoS = value[0] - '0'
		} else if m.Retain, err = strconv.ParseBool(value); err != nil || key != "retain" {
			return errQuery
		}
	}
	release, err := s.readBody(ctx, r, v.MaxPayload(), &m.Payload)
	if err != nil {
		return err
	}
	defer release()
	if err = v.Publish(ctx, m); err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

var (
	errIncomplete = fmt.Errorf("the body is incomplete: %w", mqtt.MalformedPacket)
	errBodies     = fmt.Errorf("one address may send %d bytes of bodies at a time: %w",
		addressBodyBytes, mqtt.QuotaExceeded)
)

// readBody reads a payload of at most limit bytes, and one more of a longer one. For more than
// smallBodyBytes it waits for room in the share of the client's address, until release is called.
func (s *Server) readBody(
	ctx context.Context, r *http.Request, limit int64, payload *[]byte,
) (release func(), err error) {
	body := io.LimitReader(r.Body, limit+1)
	*payload, err = io.ReadAll(io.LimitReader(body, smallBodyBytes))
	if err != nil {
		return nil, errIncomplete
	}
	if len(*payload) < smallBodyBytes {
		return func() {}, nil
	}
	size := limit
	if r.ContentLength >= 0 {
		size = min(r.ContentLength, limit)
	}
	claim := fairpool.Claim{Key: httpserver.ConnOf(ctx).Network().String(), Count: size}
	if _, err := s.bodies.Claim(ctx, claim); err != nil {
		return nil, errBodies
	}
	release = func() { s.bodies.Return(claim) }
	*payload, err = io.ReadAll(io.MultiReader(bytes.NewReader(*payload), body))
	if err != nil {
		release()
		return nil, errIncomplete
	}
	return release, nil
}

func retained(ctx context.Context, w http.ResponseWriter, v broker.Visit, name string) error {
	m, err := v.Retained(ctx, name)
	if m != nil {
		w.Header().Set("Content-Type", "application/octet-stream") // a browser must not render it
		_, _ = w.Write(m.Payload)                                  // the client may have left
	} else if err == nil {
		answer(w, http.StatusNotFound, "The topic has no retained message.\n")
	}
	return err
}
