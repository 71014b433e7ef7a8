package broker_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio/broker"
)

// selfSigned returns a certificate for 127.0.0.1. A real program calls tls.LoadX509KeyPair.
func selfSigned() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// A broker that serves MQTT over TLS.
func Example_tls() {
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(context.Background()) }()
	certificate, err := selfSigned()
	if err != nil {
		fmt.Println(err)
		return
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	secure := tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{certificate}})
	go func() { _ = b.Serve(secure) }()

	trusted := x509.NewCertPool()
	trusted.AddCert(certificate.Leaf)
	client := paho.NewClient(paho.NewClientOptions().AddBroker("tls://" + l.Addr().String()).
		SetTLSConfig(&tls.Config{RootCAs: trusted}))
	client.Connect().Wait()
	defer client.Disconnect(0)
	fmt.Println("connected over TLS:", client.IsConnected())
	// Output: connected over TLS: true
}
