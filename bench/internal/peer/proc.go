package peer

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// ticksPerSecond is USER_HZ, which is 100 on every Linux that Go runs on.
const ticksPerSecond = 100

// CPUSeconds returns the CPU time of a process so far, user and system together, in steps
// of 10 ms.
func CPUSeconds(pid int) (float64, error) {
	fields, err := stat(pid)
	if err != nil {
		return 0, err
	}
	user, err1 := strconv.ParseFloat(fields[11], 64)
	system, err2 := strconv.ParseFloat(fields[12], 64)
	return (user + system) / ticksPerSecond, errors.Join(err1, err2)
}

// stat returns the fields of /proc/PID/stat that follow the name of the program.
func stat(pid int) ([]string, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil, err
	}
	s := string(b)
	fields := strings.Fields(s[strings.LastIndexByte(s, ')')+1:])
	if len(fields) < 13 {
		return nil, fmt.Errorf("/proc/%d/stat has %d fields", pid, len(fields))
	}
	return fields, nil
}

// RSSMiB returns the resident memory of a process.
func RSSMiB(pid int) (float64, error) { return StatusMiB(pid, "VmRSS") }

// StatusMiB returns an amount of memory from /proc/PID/status.
func StatusMiB(pid int, name string) (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, name+":"); ok {
			kib, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			return kib / 1024, err
		}
	}
	return 0, errors.New("no " + name)
}

// FreesLogs reports whether a broker has a removed segment open. Tidemark frees those in steps.
func FreesLogs(p Peer) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", p.PID())
	entries, _ := os.ReadDir(dir) // a process that has ended has no files
	for _, e := range entries {
		target, _ := os.Readlink(dir + e.Name())
		if strings.Contains(target, ".log") && strings.HasSuffix(target, " (deleted)") {
			return true
		}
	}
	return false
}

// CompilerSeconds returns the CPU time of a JVM's just-in-time compiler threads. It is 0 for other processes.
func CompilerSeconds(pid int) (float64, error) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return 0, err
	}
	sum := 0.0
	for _, thread := range threads {
		dir := fmt.Sprintf("/proc/%d/task/%s/", pid, thread.Name())
		name, _ := os.ReadFile(dir + "comm")                  // the thread may have ended
		if !strings.Contains(string(name), " CompilerThre") { // the kernel cuts "C2 CompilerThread0" short
			continue
		}
		var nanoseconds float64
		times, _ := os.ReadFile(dir + "schedstat")
		if _, err := fmt.Sscan(string(times), &nanoseconds); err == nil {
			sum += nanoseconds / 1e9
		}
	}
	return sum, nil
}
