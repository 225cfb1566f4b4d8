package unmap

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"
)

// Binary unmaps the pages of the binary that the process has touched so far. If the system refuses,
// they stay mapped, which does no harm.
func Binary() {
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}
	for _, m := range cleanMappings(string(smaps), reflect.ValueOf(Binary).Pointer()) {
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, m.from, m.to-m.from, syscall.MADV_DONTNEED)
	}
}

// mapping is a range of addresses, and the device and inode that it shows.
type mapping struct {
	from, to uintptr
	file     string
}

// cleanMappings returns the read-only mappings of the file that is mapped at code. It leaves out
// those with pages that differ from the file, which would be lost: the relocated tables of a
// position-independent build, or code with a debugger's breakpoints.
func cleanMappings(smaps string, code uintptr) (clean []mapping) {
	var (
		m               mapping
		binary          string
		readOnly, equal bool
	)
	for line := range strings.Lines(smaps) {
		switch f := strings.Fields(line); {
		case len(f) >= 5 && !strings.HasSuffix(f[0], ":"): // addresses, rights, offset, device, inode
			_, err := fmt.Sscanf(f[0], "%x-%x", &m.from, &m.to)
			m.file, readOnly, equal = f[3]+" "+f[4], err == nil && f[4] != "0" && !strings.Contains(f[1], "w"), false
			if m.from <= code && code < m.to {
				binary = m.file
			}
		case len(f) < 2:
		case f[0] == "Anonymous:":
			equal = f[1] == "0"
		case f[0] == "Swap:" && f[1] == "0" && readOnly && equal:
			clean = append(clean, m)
		}
	}
	return slices.DeleteFunc(clean, func(m mapping) bool { return m.file != binary })
}
