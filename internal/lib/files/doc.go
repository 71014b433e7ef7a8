// Package files opens and replaces the files that a configuration or a command names, and gives
// them to another user. These files may be in folders that belong to other users. The owner of such
// a folder can replace a file by a link. If a process of root then followed the link, it would
// write to another file, empty it, or give it away.
//
// So root does not follow a link in the last component of a path, with two exceptions. First, a
// link to the process's own standard output or standard error means that stream. This is so for
// every user, because a user may not be allowed to open again what root has opened. Second, root
// follows its own links to devices and pipes, and to files that it reads or replaces. Links to
// folders within a path are followed. A process that is not root follows all links, because it can
// do no more than its user. A file with several names (hard links) is neither emptied nor given
// away, and neither is its content.
//
// After a file is opened, it is changed only through its descriptor, not through its path. On Linux
// no other process can interfere. On other systems, a file may be replaced between the check and
// the change.
//
// [Read] reads a whole file up to a limit, and never waits for a pipe or a device.
//
// [Shared] are files that all machines of a cluster have in the same version.
package files
