package handlers

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// checkOwnSettings judges a change for this broker, or for all, by this broker's file. No controller knows that.
func (b *Broker) checkOwnSettings(res resourceChanges) error {
	configs, node := b.d.Image().Configs, b.d.Config.Node
	stored := configs.Get(image.ResourceBroker, res.key.name)
	proposed := res.appliedTo(stored)
	err := config.ValidateBroker(stored, config.DynamicLayer(res.key.name, proposed), configs.BrokerLayers(node)...)
	if err == nil {
		err = node.CheckCordon(stored[config.CordonSetting], proposed[config.CordonSetting])
	}
	if err == nil && b.d.CheckKeys != nil {
		err = b.d.CheckKeys(stored, proposed)
	}
	if err != nil {
		return kerrors.New(kerrors.InvalidRequest, "%v", err)
	}
	return nil
}

// appliedTo returns a broker's stored settings after the changes. It passes over operations that the controller refuses.
func (res resourceChanges) appliedTo(stored map[string]string) map[string]string {
	after := map[string]string{}
	if !res.replaces {
		maps.Copy(after, stored)
	}
	for _, c := range res.changes {
		key, _ := config.Lookup(config.ScopeBroker, c.key)
		switch {
		case c.op == kmsg.IncrementalAlterConfigOpSet:
			after[c.key] = *c.value
		case c.op == kmsg.IncrementalAlterConfigOpDelete:
			delete(after, c.key)
		case key.Type == config.TypeList:
			after[c.key] = controller.ChangeList(after[c.key], c.op, *c.value)
		}
	}
	return after
}

// settleCordon waits until the controller places replicas by a changed cordon. It learns that from a heartbeat.
func (b *Broker) settleCordon(ctx context.Context, before *image.Image) {
	cordonIn := func(im *image.Image) string { return im.Configs.Broker(b.d.Config.Node).String(config.CordonSetting) }
	if cordonIn(before) == cordonIn(b.d.Image()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settingsSettleTimeout)
	defer cancel()
	cordoned := b.d.Replicas.CordonedDirs()
	isLifted := func(dir types.UUID) bool { return !slices.Contains(cordoned, dir) }
	b.settled(ctx, func(im *image.Image) bool {
		own, ok := im.Cluster.Broker(b.d.NodeID)
		return ok && len(own.CordonedLogDirs) == len(cordoned) && !slices.ContainsFunc(own.CordonedLogDirs, isLifted)
	})
}
