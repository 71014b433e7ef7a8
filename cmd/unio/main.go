// Command unio is an MQTT broker.
//
// Like Mosquitto, it admits certificates with a negative serial number, which older tools have put
// into many devices. With a server that lacks ML-KEM it prefers X25519 to P-384, which takes seven
// times as long. A program that embeds the broker decides both with its own GODEBUG.
//
//go:debug x509negativeserial=1
//go:debug tlsdemote256ecc=0
package main

import (
	"net"
	"os"
	"runtime"
	"runtime/debug"

	_ "github.com/uniomq/unio/cmd/unio/internal/firstgc" // Short commands collect no garbage.
	"github.com/uniomq/unio/docs"
	"github.com/uniomq/unio/internal/cli"
	"github.com/uniomq/unio/internal/lib/mdns"
)

// version is set by the linker when a release is built: -ldflags "-X main.version=1.2.3". Without
// it, buildVersion derives one.
var version string

func main() {
	if version == "" {
		info, _ := debug.ReadBuildInfo() // it is nil if the binary has none
		version = buildVersion(info)
	}
	if runtime.GOOS == "linux" { // Go asks the resolvers of macOS and Windows, which know .local.
		net.DefaultResolver.Dial = mdns.Dial
	}
	program := cli.Program{Version: version, Manual: docs.Handler}
	os.Exit(program.Main(cli.Arguments(os.Args), os.Stdout, os.Stderr))
}
