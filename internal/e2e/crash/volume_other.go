//go:build !linux

package main

import (
	"errors"
	"os"
)

func isolate(bool) error { return errors.New("namespaces need Linux") }

func mount(string) (func(), error) { return nil, errors.ErrUnsupported }

func limitFiles(*os.Process, uint64) error { return errors.ErrUnsupported }
