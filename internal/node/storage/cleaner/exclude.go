package cleaner

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// excludePause is how often Exclude looks whether a cleaning has ended.
const excludePause = 50 * time.Millisecond

// Exclude calls repair while no log of a data directory is cleaned, because two replacements of segments would share
// file names. It waits for a cleaning that is under way. After a success, an earlier failure of tp is forgotten.
func (c *Cleaner) Exclude(dirPath string, tp types.TopicPartition, repair func() error) error {
	for !c.occupy(dirPath) {
		if !c.wait(excludePause, nil) {
			return errStopped
		}
	}
	err := repair()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.busy, dirPath)
	if err == nil {
		delete(c.failed, tp)
	}
	c.Wake()
	return err
}

// occupy returns false if a log of the data directory is being cleaned.
func (c *Cleaner) occupy(dirPath string) bool {
	c.choosing.Lock()
	defer c.choosing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	free := !c.busy[dirPath]
	c.busy[dirPath] = true
	return free
}
