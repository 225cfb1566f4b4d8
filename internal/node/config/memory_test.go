package config

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const (
	ownGroups, mountInfo = "/proc/self/cgroup", "/proc/self/mountinfo"

	groupsV2 = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	groupsV1 = "39 36 0:35 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 %s /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n" +
		"46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
	noLimitV1 = "9223372036854771712\n"
)

// limitedTo is a container under version 2.
func limitedTo(limitBytes int64) disk {
	return disk{ownGroups: "0::/\n", mountInfo: groupsV2, "/sys/fs/cgroup/memory.max": fmt.Sprintln(limitBytes)}
}

func TestTheLimitOfTheControlGroup(t *testing.T) {
	const service, slice = "/sys/fs/cgroup/system.slice/tidemark.service/", "/sys/fs/cgroup/system.slice/"
	const underSystemd = "0::/system.slice/tidemark.service\n"
	for name, tc := range map[string]struct {
		files   disk
		env     string
		wantMiB int64
	}{
		"no control groups":   {disk{}, "", 0},
		"a container":         {limitedTo(128 << 20), "", 128},
		"the setting wins":    {limitedTo(128 << 20), "TIDEMARK_NODE_MEMORY_BYTES=268435456", 256},
		"only the setting":    {disk{}, "TIDEMARK_NODE_MEMORY_BYTES=268435456 GOMEMLIMIT=off", 256},
		"turned off":          {limitedTo(128 << 20), "GOMEMLIMIT=off", 0},
		"a unit without one":  {disk{ownGroups: underSystemd, mountInfo: groupsV2, service + "memory.max": "max\n"}, "", 0},
		"the slice of a unit": {disk{ownGroups: underSystemd, mountInfo: groupsV2, service + "memory.max": "max\n", slice + "memory.max": "536870912\n"}, "", 512},
		"MemoryHigh":          {disk{ownGroups: underSystemd, mountInfo: groupsV2, service + "memory.max": "536870912\n", service + "memory.high": "268435456\n"}, "", 256},
		"a group outside the namespace": {
			disk{ownGroups: "0::/../other\n", mountInfo: groupsV2, "/sys/fs/cgroup/memory.max": "134217728\n"}, "", 0,
		},
		"version 1 without one": {
			disk{ownGroups: "4:memory:/\n0::/\n", mountInfo: fmt.Sprintf(groupsV1, "/"), "/sys/fs/cgroup/memory/memory.limit_in_bytes": noLimitV1}, "", 0,
		},
		"version 1, nested": {disk{
			ownGroups: "4:memory:/a/b\n1:cpu:/c\n0::/\n", mountInfo: fmt.Sprintf(groupsV1, "/"), "/sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": noLimitV1,
			"/sys/fs/cgroup/memory/a/memory.limit_in_bytes": "268435456\n", "/sys/fs/cgroup/memory/c/memory.limit_in_bytes": "134217728\n",
		}, "", 256},
		"version 1 under Docker": {
			disk{ownGroups: "4:memory:/docker/f00\n", mountInfo: fmt.Sprintf(groupsV1, "/docker/f00"), "/sys/fs/cgroup/memory/memory.limit_in_bytes": "134217728\n"}, "", 128,
		},
		"version 1, a pod that the container cannot see": {disk{
			ownGroups: "4:memory:/pod/f00\n", mountInfo: fmt.Sprintf(groupsV1, "/pod/f00"), "/sys/fs/cgroup/memory/memory.limit_in_bytes": noLimitV1,
			"/sys/fs/cgroup/memory/memory.stat": "cache 1\nhierarchical_memory_limit 536870912\nhierarchical_memsw_limit 1\n",
		}, "", 512},
	} {
		if got := mustLoad(t, tc.files.with(tc.env)).Memory.LimitBytes; got != tc.wantMiB<<20 {
			t.Errorf("%s: the limit is %d bytes, want %d MiB", name, got, tc.wantMiB)
		}
	}
}

func TestWithoutALimitNoDefaultChanges(t *testing.T) {
	c, usual := mustLoad(t, disk{}.with("")), Defaults()
	if c.Memory != (Memory{}) || c.Cleaner != usual.Cleaner || c.Replica != usual.Replica ||
		c.Network.MaxConnections != usual.Network.MaxConnections || c.Network.SocketRequestMaxBytes != usual.Network.SocketRequestMaxBytes {
		t.Errorf("%+v with %v", c.Memory, c.Static.Values)
	}
}

func TestExplicitBudgetsWinOverTheLimit(t *testing.T) {
	c := mustLoad(t, limitedTo(128<<20).with("KAFKA_LOG_CLEANER_DEDUPE_BUFFER_SIZE=33554432 TIDEMARK_MAX_CONNECTIONS=5000 TIDEMARK_SOCKET_RECEIVE_BUFFER_BYTES=-1"))
	if c.Cleaner.DedupeBufferBytes != 32<<20 || c.Network.MaxConnections != 5000 || c.Memory.ReceiveBufferBytes != 0 {
		t.Errorf("%+v with %v", c.Memory, c.Static.Values)
	}
	if c.Network.SocketRequestMaxBytes != 16<<20 || c.Memory.HeapBytes != 64<<20 {
		t.Errorf("the other budgets do not follow: %+v with %v", c.Memory, c.Static.Values)
	}
	atRunTime := Layer{Source: SourceDynamicDefaultBroker, Values: map[string]string{"remote.log.cache.bytes": "99999999"}}
	if got := c.With(Effective(ScopeBroker, c.Static, atRunTime)).Remote.CacheBytes; got != 99999999 {
		t.Errorf("a setting of the cluster does not win: %d", got)
	}
}

func TestTooLittleMemory(t *testing.T) {
	if _, err := LoadServer(disk{}.with("TIDEMARK_NODE_MEMORY_BYTES=128")); err == nil || !strings.Contains(err.Error(), "64 MiB") {
		t.Errorf("a size that was meant in MiB: %v", err)
	}
	wantWarning(t, mustLoad(t, limitedTo(40<<20).with("")), "only 40 MiB")
}

// TestBudgetsFitIntoEveryLimit: no limit makes a node refuse its own defaults, or raises one.
func TestBudgetsFitIntoEveryLimit(t *testing.T) {
	usual := Defaults()
	rapid.Check(t, func(rt *rapid.T) {
		limit := rapid.Int64Range(minMemoryBytes, 1<<40).Draw(rt, "limit")
		threads := rapid.IntRange(0, 4).Draw(rt, "threads")
		c, err := LoadServer(limitedTo(limit).with(fmt.Sprint("TIDEMARK_REMOTE_LOG_STORAGE_URL=file:///bucket TIDEMARK_LOG_CLEANER_THREADS=", threads)))
		if err != nil {
			rt.Fatal(err)
		}
		m := c.Memory
		if all := m.HeapBytes + c.Cleaner.DedupeBufferBytes + c.Remote.CacheBytes; all > limit-limit/4+4 {
			rt.Errorf("the heap and what lies outside it take %d bytes", all)
		}
		if buffers := m.RequestBytes + 2*m.ResponseBytes + m.LoginBytes + m.HeldBytes + m.PackBytes; buffers > m.HeapBytes {
			rt.Errorf("buffers of %d bytes in a heap of %d", buffers, m.HeapBytes)
		}
		if c.Cleaner.DedupeBufferBytes > usual.Cleaner.DedupeBufferBytes || c.Remote.CacheBytes > usual.Remote.CacheBytes ||
			c.Network.SocketRequestMaxBytes > usual.Network.SocketRequestMaxBytes || c.Replica.FetchResponseMaxBytes > usual.Replica.FetchResponseMaxBytes {
			rt.Errorf("a default has risen: %v", c.Static.Values)
		}
	})
}

// FuzzKernelFiles: whatever the kernel's files hold, the node starts, with a limit that makes sense.
func FuzzKernelFiles(f *testing.F) {
	f.Add("0::/\n", groupsV2, "134217728\n")
	f.Add("4:memory:/a\n", fmt.Sprintf(groupsV1, `/a\040b`), noLimitV1)
	f.Add("0::/..\n", "1 1 0:1  / rw - overlay  rw\n", "-1")
	f.Fuzz(func(t *testing.T, groups, mounts, limit string) {
		files := disk{ownGroups: groups, mountInfo: mounts, "/sys/fs/cgroup/memory.max": limit, "/sys/fs/cgroup/memory/memory.stat": limit}
		c, err := LoadServer(files.with(inImage))
		if err != nil || c.Memory.LimitBytes < 0 || c.Memory.LimitBytes >= noMemoryLimit {
			t.Errorf("%+v, %v", c.Memory, err)
		}
	})
}
