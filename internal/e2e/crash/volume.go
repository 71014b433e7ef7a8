package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// volume is an ext4 file system on a loop device, which this process has made and mounted in its
// own mount namespace. Its image has no name, so nothing is left when the namespace ends.
type volume struct{ dir string }

// imageSize is that of a sparse file.
const imageSize = 4 << 30

// canFreeze returns an error unless this process can make volumes and freeze them. It may run the
// command again in a mount namespace: see isolate.
func canFreeze() error {
	if err := isolate(false); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "crash")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it is empty
	v, err := newVolume(filepath.Join(dir, "volume"))
	if err != nil {
		return err
	}
	defer v.unmount()
	thaw, err := v.freeze()
	if err != nil {
		return err
	}
	return thaw()
}

// newVolume makes a volume, and mounts it at a new folder.
func newVolume(dir string) (*volume, error) {
	image := dir + ".img"
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(image, nil, 0o600)); err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(image) }() // the loop device keeps it open
	if err := os.Truncate(image, imageSize); err != nil {
		return nil, err
	}
	if err := feed("", "mkfs.ext4", "-q", "-O", "^has_journal", "-N", "8192", image); err != nil {
		return nil, err
	}
	if err := feed("", "mount", "-o", "loop", image, dir); err != nil {
		return nil, err
	}
	return &volume{dir}, nil
}

func (v *volume) unmount() {
	_ = feed("", "umount", "--lazy", v.dir) // or it ends with the namespace
}

// freezeScript keeps a file system frozen until its input ends. So it thaws it even if this process
// is killed. A folder that is no mount point would stand for the file system around it.
const freezeScript = `trap '' HUP INT PIPE QUIT TERM
mountpoint -q "$1" && fsfreeze --freeze "$1" || exit
echo frozen
read -r _
fsfreeze --unfreeze "$1"`

// freeze makes all writes to the volume wait, until the caller calls thaw or this process ends.
func (v *volume) freeze() (thaw func() error, _ error) {
	// In a session of its own, the shell also survives a SIGKILL to this process group.
	guard := exec.Command("setsid", "sh", "-c", freezeScript, "sh", v.dir)
	var said strings.Builder
	guard.Stderr = &said
	input, inputErr := guard.StdinPipe()
	output, outputErr := guard.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := guard.Start(); err != nil {
		return nil, err
	}
	thaw = func() error {
		if err := errors.Join(input.Close(), guard.Wait()); err != nil {
			return fmt.Errorf("fsfreeze %s: %w: %s", v.dir, err, said.String())
		}
		return nil
	}
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return nil, errors.Join(thaw(), err)
	}
	return thaw, nil
}
