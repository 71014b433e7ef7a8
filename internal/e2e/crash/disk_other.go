//go:build !linux

package main

import (
	"errors"
	"os"
)

func fillDisk(*os.Process) error { return errors.ErrUnsupported }
