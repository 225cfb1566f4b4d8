package testkit

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// FileSystem is a kind of file system. The zero value stands for Ext4.
type FileSystem string

// The file systems of the disk tests. They differ when the disk is full: XFS needs free blocks
// to create or rename a file.
const (
	Ext4 FileSystem = "ext4"
	XFS  FileSystem = "xfs"
)

// OnEachFileSystem runs test as a subtest for each kind of file system.
func OnEachFileSystem(t *testing.T, test func(*testing.T, FileSystem)) {
	t.Helper()
	for _, fs := range []FileSystem{Ext4, XFS} {
		t.Run(string(fs), func(t *testing.T) { test(t, fs) })
	}
}

// Disk is a file system on a loop device that can lose its page cache.
type Disk struct {
	t       *testing.T
	image   string
	options string // of mount
	Mount   string
}

// NewDisk creates and mounts a file system of at least sizeMiB, and removes it after the test.
// It needs root.
func NewDisk(t *testing.T, fs FileSystem, sizeMiB int) *Disk {
	t.Helper()
	mkfs, force, debian, options := "mkfs.ext4", "-F", "e2fsprogs", "loop"
	if fs == XFS {
		mkfs, force, debian, options = "mkfs.xfs", "-f", "xfsprogs", "loop,nouuid" // Restore may mount a copy
		sizeMiB = max(sizeMiB, 320)                                                // mkfs.xfs refuses much less
	}
	needLoopMounts(t, mkfs, debian)
	dir := t.TempDir()
	f := &Disk{t: t, options: options, image: filepath.Join(dir, "disk.img"), Mount: filepath.Join(dir, "mnt")}
	if err := os.Mkdir(f.Mount, 0o755); err != nil {
		t.Fatal(err)
	}
	Run(t, "truncate", "-s", fmt.Sprintf("%dM", sizeMiB), f.image)
	Run(t, mkfs, "-q", force, f.image)
	f.up()
	t.Cleanup(func() { _ = exec.Command("umount", "-l", f.Mount).Run() })
	return f
}

// needLoopMounts calls Missing if loop mounts do not work here.
func needLoopMounts(t *testing.T, mkfs, debian string) {
	t.Helper()
	NeedRoot(t)
	NeedProgram(t, mkfs, debian)
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		Missing(t, "loop devices", "run the tests outside a container, or in a privileged one")
	}
}

// Run runs a command, and ends the test if it fails.
func Run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

func (f *Disk) up() { f.t.Helper(); Run(f.t, "mount", "-o", f.options, f.image, f.Mount) }

// ioctlShutdown is FS_IOC_SHUTDOWN. The flag drops everything that was not flushed,
// including the journal.
const (
	ioctlShutdown = 0x8004587d
	noLogFlush    = 2
)

// Cut simulates a power cut: from now on nothing reaches the disk.
func (f *Disk) Cut() {
	f.t.Helper()
	fd, err := unix.Open(f.Mount, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		f.t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.IoctlSetPointerInt(fd, ioctlShutdown, noLogFlush); err != nil {
		f.t.Fatalf("FS_IOC_SHUTDOWN: %v", err)
	}
}

// Restore mounts the disk again after a cut.
func (f *Disk) Restore() {
	f.t.Helper()
	f.down()
	f.up()
	if !errors.Is(os.Chmod(f.Mount, 0o755), unix.EIO) {
		return
	}
	// A mount namespace that some other program has made meanwhile keeps the file system alive,
	// and mount has found that one, which is still shut down. A copy of the image is a new disk.
	f.down()
	fresh := f.image + "+"
	Run(f.t, "cp", "--sparse=always", f.image, fresh)
	Run(f.t, "mv", fresh, f.image)
	f.up()
}

func (f *Disk) down() {
	f.t.Helper()
	// A child that another test is just starting holds our descriptors for a moment.
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		out, err := exec.Command("umount", f.Mount).CombinedOutput()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("umount %s: %v\n%s", f.Mount, err, out)
		}
	}
}
