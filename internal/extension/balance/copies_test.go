package balance

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// copyAll makes the copies that NextCopies picks, and returns how many bytes each target has got, and the sizes left.
func copyAll(sizes []int64, targets []Target) (copied, left []int64, turns int) {
	for next := NextCopies(sizes, targets); len(next) > 0; next = NextCopies(sizes, targets) {
		var rest []int64
		for i, size := range sizes {
			at, isCopied := next[i]
			if !isCopied {
				rest = append(rest, size)
				continue
			}
			t := &targets[at]
			t.UsableBytes -= size
			t.SpareBytes -= size
			t.CopiedBytes += size
			t.Logs++
		}
		sizes = rest
		turns++
	}
	for _, t := range targets {
		copied = append(copied, t.CopiedBytes)
	}
	return copied, sizes, turns
}

func TestReplicasAreCopiedOneAtATimeUpToTheFillLimit(t *testing.T) {
	disk := func(usableBytes int64, logs int) Target {
		return Target{Disk: Disk{TotalBytes: 1000, UsableBytes: usableBytes}, Logs: logs, SpareBytes: usableBytes}
	}
	cordoned := disk(1000, 0)
	cordoned.Cordoned = true
	reserved := disk(1000, 0)
	reserved.SpareBytes = 99
	halfFull := slices.Concat(slices.Repeat([]int64{100}, 12), make([]int64, 50))
	for name, c := range map[string]struct {
		sizes        []int64
		targets      []Target
		copied, left []int64
		turns        int
	}{
		"large ones among many small ones": {halfFull, []Target{disk(1000, 0), disk(1000, 0)}, []int64{600, 600}, nil, 12},
		"up to the fill limit":             {[]int64{150, 200}, []Target{disk(500, 2)}, []int64{350}, nil, 2},
		"beyond it":                        {[]int64{200, 151, 20}, []Target{disk(500, 2)}, []int64{220}, []int64{151}, 2},
		"one that is too large":            {[]int64{900, 300}, []Target{disk(1000, 0)}, []int64{300}, []int64{900}, 1},
		"a tenth of the rest of a disk":    {[]int64{6, 6, 6}, []Target{disk(140, 2)}, []int64{6}, []int64{6, 6}, 1},
		"by room, not by count":            {[]int64{300, 300}, []Target{disk(500, 9), disk(500, 2)}, []int64{300, 300}, nil, 2},
		"small ones by count":              {[]int64{300, 1, 1}, []Target{disk(1000, 9), disk(900, 2)}, []int64{300, 2}, nil, 1},
		"room only behind a cordon":        {[]int64{400}, []Target{cordoned, disk(500, 2)}, []int64{0, 0}, []int64{400}, 0},
		"only a cordoned disk":             {[]int64{400}, []Target{cordoned}, []int64{400}, nil, 1},
		"space that must stay free":        {[]int64{100}, []Target{reserved}, []int64{0}, []int64{100}, 0},
		"no disk":                          {[]int64{1}, nil, nil, []int64{1}, 0},
	} {
		copied, left, turns := copyAll(c.sizes, c.targets)
		if !cmp.Equal(copied, c.copied) || !cmp.Equal(left, c.left) || turns != c.turns {
			t.Errorf("%s: the disks got %v in %d turns, and %v are left", name, copied, turns, left)
		}
	}
}
