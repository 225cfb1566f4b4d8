package replica

import (
	"testing"
	"time"
)

type fixedBacklog struct{ isBehind, isOverrun bool }

func (b fixedBacklog) IsBehind(bool) bool  { return b.isBehind }
func (b fixedBacklog) IsOverrun(bool) bool { return b.isOverrun }

func TestAFollowerIsHeldBackOnlyWhileItsDiskIsBehind(t *testing.T) {
	now := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		left time.Duration
		disk fixedBacklog
		want time.Duration
	}{
		"the disk has caught up early":          {2 * time.Second, fixedBacklog{}, 0},
		"it is still behind":                    {2 * time.Second, fixedBacklog{isBehind: true}, lookForRoom},
		"the pause is nearly over":              {time.Millisecond, fixedBacklog{isBehind: true}, time.Millisecond},
		"the pause is over":                     {-time.Second, fixedBacklog{isBehind: true}, 0},
		"the pause is over, and it is too full": {-time.Second, fixedBacklog{isBehind: true, isOverrun: true}, lookForRoom},
	} {
		fp := &followed{heldUntil: now.Add(c.left)}
		if got := fp.heldFor(now, c.disk, true); got != c.want {
			t.Errorf("%s: it is left out for %v, want %v", name, got, c.want)
		}
	}
}
