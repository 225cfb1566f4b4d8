package eventlog

import (
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

const maxValueBytes = 256

func (w *MetadataEvents) seeSetting(r *recordschema.ConfigRecord, before *image.Image) {
	of := image.Resource{Type: image.ResourceType(r.ResourceType), Name: r.ResourceName}
	old, wasSet := before.Configs.Value(of.Type, of.Name, r.Name)
	switch {
	case before.Cluster.Len() == 0: // the cluster is being made
		return
	case of.Type == image.ResourceTopic && w.created[of.Name] && r.Name != mirroring.SourceSetting: // only that shows a new mirror
		return
	case of.Type == image.ResourceBroker && of.Name == "-1": // the cluster's own notes
		return
	case r.Value == nil && !wasSet, r.Value != nil && wasSet && *r.Value == old:
		return
	}
	var from *string
	if wasSet {
		from = &old
	}
	e := w.eventOfSettings(of, before)
	e.Settings = append(e.Settings, settingOf(config.Scope(of.Type), r.Name, from, r.Value))
}

// settingOf hides the values of a setting that is secret, or may be.
func settingOf(scope config.Scope, name string, from, to *string) history.Setting {
	key, known := config.Lookup(scope, name)
	hasURL := (isURL(from) || isURL(to)) && name != "listeners" && name != "advertised.listeners"
	if !known || key.Sensitive || hasURL || name == history.AcknowledgedSetting {
		return history.Setting{Name: groupreport.Clip(name, maxValueBytes), Hidden: true}
	}
	return history.Setting{Name: groupreport.Clip(name, maxValueBytes), Old: clipped(from), New: clipped(to)}
}

func (w *MetadataEvents) seeQuota(r *recordschema.ClientQuotaRecord, before *image.Image) {
	var entity image.QuotaEntity
	for _, part := range r.Entity {
		entity = entity.With(image.QuotaPart{Type: part.EntityType, Name: part.EntityName})
	}
	format := func(value float64) *string { return new(strconv.FormatFloat(value, 'f', -1, 64)) }
	s := history.Setting{Name: r.QuotaKey}
	if quota, ok := before.ClientQuotas.Get(entity); ok {
		if old, wasSet := quota.Values[r.QuotaKey]; wasSet {
			s.Old = format(old)
		}
	}
	if !r.Remove {
		s.New = format(r.Value)
	}
	text := groupreport.Clip(entity.String(), maxValueBytes)
	if n := len(w.events); n == 0 || w.events[n-1].Kind != history.QuotaChanged || w.events[n-1].Text != text {
		w.begin(history.QuotaChanged, w.key()).Text = text
	}
	e := &w.events[len(w.events)-1]
	e.Settings = append(e.Settings, s)
}

// isURL reports whether a value is a URL, which may have a password or a key in it.
func isURL(value *string) bool { return value != nil && strings.Contains(*value, "://") }

func clipped(value *string) *string {
	if value == nil {
		return nil
	}
	return new(groupreport.Clip(*value, maxValueBytes))
}

func (w *MetadataEvents) eventOfSettings(of image.Resource, im *image.Image) *history.Event {
	if n := len(w.events); n > 0 && w.events[n-1].Kind == history.SettingsChanged && w.changed == of {
		return &w.events[n-1]
	}
	w.changed = of
	e := w.begin(history.SettingsChanged, w.key())
	switch of.Type {
	case image.ResourceTopic:
		e.Topics = []history.Topic{{Name: of.Name}}
		if t, ok := im.Topics.ByName(of.Name); ok {
			e.Topics[0].ID = t.ID.String()
		}
	case image.ResourceGroup:
		e.Group = of.Name
	case image.ResourceClientMetrics:
		e.Text = "of the subscription to client metrics " + groupreport.Clip(of.Name, maxValueBytes)
	default:
		if id, err := strconv.ParseInt(of.Name, 10, 32); err == nil {
			e.Node = new(int32(id))
		}
	}
	return e
}
