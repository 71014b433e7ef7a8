package ldap

import (
	"context"
	"crypto/tls"
	"net"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

const (
	// maxResponse is the memory for the response to one request, in bytes. It holds maxGroups.
	maxResponse = 32 << 20
	elementCost = 192 // what the library needs for an element of BER besides its contents
)

// frame is a readlimit.Framing for one element of BER, or for the header of a constructed one. The
// library copies the contents at each level of nesting, so each level is charged.
func frame(r *readlimit.Reader) (int, error) {
	const constructed, longTag, longLength, maxLengthBytes = 0x20, 0x1f, 0x80, 4
	header, err := r.Peek(2)
	if err != nil {
		return 0, err
	}
	size := int64(header[1])
	if header[0]&longTag == longTag || size == longLength || size > longLength+maxLengthBytes {
		return 0, readlimit.ErrMalformed // LDAP has only definite lengths (RFC 4511, 5.1)
	}
	if size > longLength {
		header, err = r.Peek(2 + int(size-longLength))
		if err != nil {
			return 0, err
		}
		size = 0
		for _, b := range header[2:] {
			size = size<<8 | int64(b)
		}
	}
	if err := r.Spend(size + elementCost); err != nil {
		return 0, err
	}
	if header[0]&constructed != 0 {
		return len(header), nil
	}
	return len(header) + int(size), nil
}

// startTLSRequest is the extended request with the message id 1 (RFC 4511, 4.14.1).
const startTLSRequest = "\x30\x1d\x02\x01\x01\x77\x18\x80\x16" + "1.3.6.1.4.1.1466.20037"

// secure begins TLS, with startTLS after a request for it. The library's own StartTLS would leave
// no place to check responses above TLS.
func secure(
	ctx context.Context, socket net.Conn, config *tls.Config, startTLS bool,
) (net.Conn, error) {
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	if startTLS {
		if _, err := socket.Write([]byte(startTLSRequest)); err != nil {
			return nil, err
		}
		response, err := ber.ReadPacket(readlimit.NewConn(socket, maxResponse, frame))
		if err != nil {
			return nil, err
		}
		if err := ldap.GetLDAPError(response); err != nil {
			return nil, err
		}
	}
	conn := tls.Client(socket, config)
	return conn, conn.HandshakeContext(ctx)
}
