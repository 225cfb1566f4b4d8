package controller

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/replacing"
)

// ReplacementStatus says for each fenced broker what becomes of its replicas. It returns nil while the setting is off.
func (c *Core) ReplacementStatus(nowMs int64) (all []replacing.Status) {
	afterMs := ReplaceAfterMs(c.now(), c.opts.Node)
	for b := range c.now().Cluster.All() {
		if afterMs == 0 || !b.Fenced {
			continue
		}
		s := replacing.Status{Broker: b.ID, BeginsInMs: afterMs, Waits: c.hindrance(nowMs)}
		if since, counted := c.replacements.downSinceMs[b.ID]; counted && s.Waits == "" {
			s.BeginsInMs = max(0, afterMs-(nowMs-since))
		}
		if s.BeginsInMs == 0 {
			s.Waits = c.whyNoWave(b.ID, nowMs)
		}
		all = append(all, s)
	}
	if len(all) > 0 {
		c.countReplicas(all)
	}
	return all
}

func (c *Core) whyNoWave(dead int32, nowMs int64) string {
	if c.isCopying() {
		return "the next moves begin when those under way have ended"
	}
	for b := range c.now().Cluster.All() {
		if c.isActive(b.ID) && c.reportOf(b.ID, nowMs) == nil {
			return fmt.Sprintf("broker %d has not told how full its disks are; it may run an older release, or lack the setting", b.ID)
		}
	}
	return c.replacements.stuck[dead]
}

func (c *Core) countReplicas(all []replacing.Status) {
	of := map[int32]*replacing.Status{}
	for i := range all {
		of[all[i].Broker] = &all[i]
	}
	for t := range c.now().Topics.All() {
		for _, part := range t.Partitions {
			for _, id := range part.Replicas {
				s := of[id]
				if s == nil {
					continue
				}
				s.Replicas++
				if slices.Contains(part.RemovingReplicas, id) && c.copies(part) {
					s.Moving++
				}
			}
		}
	}
	for i := range all {
		if all[i].Replicas == 0 {
			all[i] = replacing.Status{Broker: all[i].Broker}
		}
	}
}
