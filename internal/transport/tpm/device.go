package tpm

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/google/go-tpm/tpm2/transport"
)

// defaultDevice is Linux's resource manager, through which several programs share the TPM.
const defaultDevice = "/dev/tpmrm0"

// socketTimeout ends an operation with an emulator that hangs. The kernel does so for a device.
const socketTimeout = time.Minute

type connection = transport.TPMCloser

// A device is where a TPM is reached.
type device struct {
	path     string
	isSocket bool
}

// deviceFromEnvironment follows the variables of tpm2-openssl and tpm2-tss-engine, so that a key is
// used with the TPM that has made it.
func deviceFromEnvironment() (device, error) {
	variable := "TPM2OPENSSL_TCTI"
	if os.Getenv(variable) == "" {
		variable = "TPM2TSSENGINE_TCTI"
	}
	value := os.Getenv(variable)
	kind, path, _ := strings.Cut(value, ":")
	socket, hasSocket := strings.CutPrefix(path, "path=")
	switch {
	case value == "" || kind == "device":
		return device{path: cmp.Or(path, defaultDevice)}, nil
	case kind == "swtpm" && hasSocket && socket != "":
		return device{path: socket, isSocket: true}, nil
	}
	return device{}, fmt.Errorf("%s of the environment is %q; want device:PATH or swtpm:path=PATH",
		variable, value)
}

func (d device) open() (connection, error) {
	if d.isSocket {
		conn, err := net.DialTimeout("unix", d.path, socketTimeout)
		if err != nil {
			return nil, err
		}
		_ = conn.SetDeadline(time.Now().Add(socketTimeout)) // It fails only after Close.
		return transport.FromReadWriteCloser(conn), nil
	}
	info, err := os.Stat(d.path)
	if err != nil {
		return nil, err
	}
	if info.Mode()&os.ModeCharDevice == 0 { // A command would overwrite a file or a disk.
		return nil, fmt.Errorf("%s is not a character device", d.path)
	}
	f, err := os.OpenFile(d.path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	// Fd makes the file blocking. Otherwise the kernel would return before it has the response.
	_ = f.Fd()
	return transport.FromReadWriteCloser(f), nil
}
