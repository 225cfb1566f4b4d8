package balance

import "testing"

func TestCopiesFitOnlyIfNoOrderOverfillsADisk(t *testing.T) {
	disk := func(usableBytes int64, logs int) Target {
		return Target{Disk: Disk{TotalBytes: 1000, UsableBytes: usableBytes}, Logs: logs, SpareBytes: usableBytes}
	}
	cordoned := disk(1000, 0)
	cordoned.Cordoned = true
	reserved := disk(1000, 0)
	reserved.SpareBytes = 99
	for name, c := range map[string]struct {
		sizes   []int64
		targets []Target
		want    bool
	}{
		"up to the fill limit":       {[]int64{200, 150}, []Target{disk(500, 2)}, true},
		"beyond it":                  {[]int64{200, 151}, []Target{disk(500, 2)}, false},
		"little on a full disk":      {[]int64{10}, []Target{disk(100, 2)}, true},
		"one on each disk":           {[]int64{300, 300}, []Target{disk(500, 2), disk(500, 2)}, true},
		"both on that with few logs": {[]int64{300, 300}, []Target{disk(500, 4), disk(500, 2)}, false},
		"the large ones may meet":    {[]int64{300, 300, 1, 1}, []Target{disk(500, 2), disk(500, 2)}, false},
		"room only behind a cordon":  {[]int64{400}, []Target{cordoned, disk(500, 2)}, false},
		"only a cordoned disk":       {[]int64{400}, []Target{cordoned}, true},
		"space that must stay free":  {[]int64{100}, []Target{reserved}, false},
		"no disk":                    {[]int64{1}, nil, false},
	} {
		if got := CopiesFit(c.sizes, c.targets); got != c.want {
			t.Errorf("%s: they fit: %t", name, got)
		}
	}
}
