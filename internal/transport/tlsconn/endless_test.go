package tlsconn

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"regexp"
	"testing"

	"golang.org/x/crypto/chacha20poly1305"
)

// sealHandshake returns the first records of a client after a handshake of TLS 1.3, with the bytes
// of a handshake message (RFC 8446, 5.2 and 7.3).
func sealHandshake(t *testing.T, suite uint16, secret, message []byte) (records []byte) {
	t.Helper()
	expand := func(label string, size int) []byte {
		info := string([]byte{0, byte(size), byte(6 + len(label))}) + "tls13 " + label + "\x00"
		key, _ := hkdf.Expand(sha256.New, secret, info, size) // the sizes are valid
		return key
	}
	aead, err := chacha20poly1305.New(expand("key", 32))
	if suite == tls.TLS_AES_128_GCM_SHA256 {
		block, _ := aes.NewCipher(expand("key", 16))
		aead, err = cipher.NewGCM(block)
	}
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i*chunk < len(message); i++ {
		const handshake, applicationData = 22, 23
		content := append(bytes.Clone(message[i*chunk:][:chunk]), handshake)
		size := len(content) + aead.Overhead()
		header := []byte{applicationData, 3, 3, byte(size >> 8), byte(size)}
		nonce := expand("iv", 12)
		nonce[11] ^= byte(i)
		records = aead.Seal(append(records, header...), nonce, content, header)
	}
	return records
}

func TestLongHandshakeMessageAfterTheHandshakeIsNotKept(t *testing.T) {
	t.Parallel()
	serverConfig, clientConfig := config(t)
	var keys bytes.Buffer
	clientConfig.KeyLogWriter = &keys
	a, b := dial(t)
	server, client := Server(a, serverConfig), tls.Client(b, clientConfig)
	done := make(chan error, 1)
	go func() { done <- client.Handshake() }()
	if err := errors.Join(server.HandshakeContext(t.Context()), <-done); err != nil {
		t.Fatal(err)
	}
	logged := regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindSubmatch(keys.Bytes())
	secret, _ := hex.DecodeString(string(logged[1]))
	message := make([]byte, 15*chunk)
	copy(message, "\x0b\x04\x00\x00") // a certificate of 256 KiB
	sock := bytes.NewReader(sealHandshake(t, client.ConnectionState().CipherSuite, secret, message))
	_, err := server.TryRead(sock, make([]byte, 1))
	if taken := sock.Size() - int64(sock.Len()); !errors.Is(err, errNoData) || taken > 6*chunk {
		t.Errorf("after %d bytes: %v", taken, err)
	}
}
