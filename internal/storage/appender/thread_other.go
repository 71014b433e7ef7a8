//go:build !linux || !(amd64 || arm64)

package appender

import (
	"errors"
	"io/fs"
)

// Appender does not exist on this system.
type Appender struct{}

// New returns an error, because this system has no Appender.
func New() (*Appender, error) { return nil, errors.ErrUnsupported }

// Run does nothing of the job.
func (*Appender) Run(*Job) Result { return Result{} }

// Close does nothing.
func (*Appender) Close() {}

// Inode returns 0.
func Inode(fs.FileInfo) uint64 { return 0 }
