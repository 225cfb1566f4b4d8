package cleaner

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// excludePause is how often Exclude looks whether a cleaning has ended.
const excludePause = 50 * time.Millisecond

// Exclude calls repair while the log is not cleaned, because two replacements of segments would share
// file names. It waits for a cleaning that is under way. After a success, an earlier failure of tp is forgotten.
func (c *Cleaner) Exclude(tp types.TopicPartition, repair func() error) error {
	for !c.occupy(tp) {
		if !c.wait(excludePause, nil) {
			return errStopped
		}
	}
	err := repair()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.busy, tp)
	if err == nil {
		delete(c.failed, tp)
	}
	c.Wake()
	return err
}

// occupy returns false if the log is being cleaned.
func (c *Cleaner) occupy(tp types.TopicPartition) bool {
	c.choosing.Lock()
	defer c.choosing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	free := !c.busy[tp]
	c.busy[tp] = true
	return free
}
