package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// isTieringSetting reports whether a setting of a topic is one that only the controller stores.
func isTieringSetting(r image.Resource, key string) bool {
	return r.Type == image.ResourceTopic && (key == tiering.IDSetting || key == tiering.RestoreSetting)
}

func isEnabled(settings map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(settings[tiering.EnableSetting]), "true")
}

// checkTieringKept refuses an AlterConfigs request that leaves out the switch of a tiered topic. That request removes
// what it leaves out, and a program that has not heard of the switch does not mean to empty the bucket.
func checkTieringKept(r image.Resource, existing map[string]string, named map[string]bool) error {
	if r.Type != image.ResourceTopic || existing[tiering.IDSetting] == "" || named[tiering.EnableSetting] {
		return nil
	}
	return kerrors.New(kerrors.InvalidConfig, "%s is tiered, and AlterConfigs removes the settings that it leaves out; "+
		"add %s=true, or use IncrementalAlterConfigs", r.Name, tiering.EnableSetting)
}

// tieringRequest is what the records of a change do not tell about its request.
type tieringRequest struct {
	created bool
	// namesSwitch is needed because Apache Kafka may have stored remote.storage.enable=true. Such a topic has no id and
	// is not tiered. That changes when somebody asks for it, and not along with some other setting.
	namesSwitch bool
}

// withTieringID returns the records of a change of settings, with the one that gives a topic its remote.log.id or takes
// it away. The records have been validated. A new topic never gets the id that its request names, because programs
// copy the settings of one topic to another.
func (c *Core) withTieringID(
	r image.Resource, records []*recordschema.ConfigRecord, req tieringRequest,
) ([]*recordschema.ConfigRecord, *kerrors.Error) {
	if r.Type != image.ResourceTopic {
		return records, nil
	}
	existing := c.now().Configs.Get(r.Type, r.Name)
	proposed := afterRecords(existing, records)
	had := existing[tiering.IDSetting]
	restore := strings.TrimSpace(proposed[tiering.RestoreSetting])
	switch {
	case !req.created && strings.TrimSpace(proposed[tiering.IDSetting]) != had:
		return nil, kerrors.New(kerrors.InvalidConfig, "%s is read-only; it comes and goes with %s",
			tiering.IDSetting, tiering.EnableSetting)
	case restore != "" && !req.created:
		return nil, kerrors.New(kerrors.InvalidConfig, "%s is only for a new topic", tiering.RestoreSetting)
	}
	records = slices.DeleteFunc(records, func(rec *recordschema.ConfigRecord) bool { return isTieringSetting(r, rec.Name) })
	if !req.namesSwitch || isEnabled(proposed) == (had != "") {
		return records, nil
	}
	change := &recordschema.ConfigRecord{ResourceType: int8(r.Type), ResourceName: r.Name, Name: tiering.IDSetting}
	if had == "" {
		id, err := c.newTieringID(r.Name, restore)
		if err != nil {
			return nil, err
		}
		change.Value = &id
	}
	return append(records, change), nil
}

func afterRecords(existing map[string]string, records []*recordschema.ConfigRecord) map[string]string {
	after := map[string]string{}
	maps.Copy(after, existing)
	for _, rec := range records {
		if rec.Value == nil {
			delete(after, rec.Name)
		} else {
			after[rec.Name] = *rec.Value
		}
	}
	return after
}

// newTieringID checks whether a topic may be tiered, and returns its id. restore is the value of remote.log.restore.
func (c *Core) newTieringID(topic, restore string) (string, *kerrors.Error) {
	switch {
	case types.IsInternalTopic(topic):
		return "", kerrors.New(kerrors.InvalidConfig, "%s belongs to the coordinators of this cluster, and cannot be tiered", topic)
	case c.fixedConfig(image.ResourceBroker, config.BucketSetting) == "":
		return "", kerrors.New(kerrors.InvalidConfig, "tiered storage needs %s in the settings of all brokers and "+
			"controllers, and controller %d has none", config.BucketSetting, c.opts.NodeID)
	case !c.now().Features.Allows(formats.Tiering):
		return "", kerrors.New(kerrors.InvalidConfig, "tiered storage needs %s %d, and this cluster has %d; raise it with "+
			"\"tidemark cluster upgrade\"", formats.Feature, formats.LevelOf(formats.Tiering), c.now().Features.Level(formats.Feature))
	case restore == "":
		return c.opts.NewID().String(), nil
	}
	from, err := tiering.ParseRestore(restore)
	if err != nil {
		return "", kerrors.New(kerrors.InvalidConfig, "%s %v", tiering.RestoreSetting, err)
	}
	if other := c.firstTiered(from.ID); other != "" {
		return "", kerrors.New(kerrors.InvalidConfig, "%s names the id of topic %s", tiering.RestoreSetting, other)
	}
	return from.ID, nil
}

// checkPath refuses a switch to replication through the bucket that could not work.
func (c *Core) checkPath(topic string, stored, proposed map[string]string) *kerrors.Error {
	switch {
	case !tiering.IsBucketPath(proposed[tiering.PathSetting]) || tiering.IsBucketPath(stored[tiering.PathSetting]):
		return nil
	case types.IsInternalTopic(topic):
		return kerrors.New(kerrors.InvalidConfig, "%s belongs to the coordinators of this cluster, and always replicates directly", topic)
	case c.fixedConfig(image.ResourceBroker, config.BucketSetting) == "":
		return kerrors.New(kerrors.InvalidConfig, "%s=bucket needs %s in the settings of all brokers and controllers, and "+
			"controller %d has none", tiering.PathSetting, config.BucketSetting, c.opts.NodeID)
	}
	return nil
}

// firstTiered returns the name of the topic with that remote.log.id, or with any if id is "". It returns "" if there is
// none.
func (c *Core) firstTiered(id string) string {
	for r, values := range c.now().Configs.All() {
		if has := values[tiering.IDSetting]; r.Type == image.ResourceTopic && has != "" && (id == "" || id == has) {
			return r.Name
		}
	}
	return ""
}

// firstLeaderEpoch returns the epoch in which the partitions of a new topic begin. Those of a restored topic must
// begin above all that the bucket has. It refuses a second topic of the request with the same id.
func (tc *topicCreator) firstLeaderEpoch(overrides map[string]string) (int32, *kerrors.Error) {
	value := strings.TrimSpace(overrides[tiering.RestoreSetting])
	if value == "" {
		return 0, nil
	}
	from, err := tiering.ParseRestore(value)
	if err != nil || slices.Contains(tc.restored, from.ID) {
		return 0, kerrors.New(kerrors.InvalidConfig, "%s names the id of another topic of this request", tiering.RestoreSetting)
	}
	tc.restored = append(tc.restored, from.ID)
	return from.Epoch + 1, nil
}

// withStoredID returns the settings of a new topic as its records store them. Those of the request may have
// remote.log.restore, and the id of another topic.
func withStoredID(overrides map[string]string, records []recordschema.MetadataRecord) map[string]string {
	stored := maps.Clone(overrides)
	delete(stored, tiering.IDSetting)
	delete(stored, tiering.RestoreSetting)
	for _, r := range records {
		if setting, ok := r.(*recordschema.ConfigRecord); ok && setting.Name == tiering.IDSetting {
			stored[tiering.IDSetting] = *setting.Value
		}
	}
	return stored
}
