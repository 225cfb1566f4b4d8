package points

import (
	"bytes"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// What a point says beyond its fields is among its metadata, as settings of the broker that cannot exist. So every release
// reads it. An older one also restores those settings, which is why each names the point or the cluster that it is about.
const (
	hiddenBroker  = "-1"
	notesSetting  = "point.notes"
	originSetting = "restore.origin"
)

// Notes are about one point.
type Notes struct {
	// Attempt is that of the point.
	Attempt string `json:"attempt"`
	// Settings are the broker settings that were in force (package inforce). They are nil if the point does not have them.
	Settings map[string]string `json:"settings,omitempty"`
	// KeepMs is backup.keep.ms on the broker that has taken the point. It is 0 for a release that knows no pins.
	KeepMs int64 `json:"keep_ms"`
	// Bases is a tier.Share with the new chains that are unfinished. The point names their uploads, and no restore reads them.
	Bases []byte `json:"bases,omitempty"`
}

// AddTo puts the notes into a point that has its name.
func (n Notes) AddTo(p *tier.Point) {
	n.Attempt = p.Name.Attempt.String()
	value, _ := json.Marshal(n) // it has only texts and numbers
	p.Metadata = append(p.Metadata, recordschema.AppendFrame(nil, hiddenRecord(notesSetting, value)))
}

// NotesOf returns the zero value for a point that has none.
func NotesOf(p *tier.Point) Notes {
	var n Notes
	if json.Unmarshal(hiddenValue(p, notesSetting), &n) != nil || n.Attempt != p.Name.Attempt.String() {
		return Notes{}
	}
	return n
}

// Origin says from what a cluster was restored.
type Origin struct {
	ClusterID string `json:"cluster_id"`
	Source    string `json:"source_cluster_id"`
	// Point is the name of the source's point, which has its instant.
	Point string `json:"point"`
}

// Record returns what the metadata of the restored cluster must have for all its points to tell their origin.
func (o Origin) Record() *recordschema.ConfigRecord {
	value, _ := json.Marshal(o) // it has only texts
	return hiddenRecord(originSetting, value)
}

// OriginOf returns false unless the metadata of a point says that its cluster was restored.
func OriginOf(p *tier.Point) (Origin, bool) {
	var o Origin
	if json.Unmarshal(hiddenValue(p, originSetting), &o) != nil || o.ClusterID != p.ClusterID {
		return Origin{}, false
	}
	return o, true
}

func hiddenRecord(name string, value []byte) *recordschema.ConfigRecord {
	return &recordschema.ConfigRecord{
		ResourceType: int8(kmsg.ConfigResourceTypeBroker), ResourceName: hiddenBroker, Name: name, Value: new(string(value)),
	}
}

func asHidden(r recordschema.MetadataRecord, name string) (value string, is bool) {
	c, ok := r.(*recordschema.ConfigRecord)
	if !ok || c.ResourceType != int8(kmsg.ConfigResourceTypeBroker) || c.ResourceName != hiddenBroker || c.Name != name || c.Value == nil {
		return "", false
	}
	return *c.Value, true
}

func isNotes(r recordschema.MetadataRecord) bool {
	_, is := asHidden(r, notesSetting)
	return is
}

// hiddenValue returns the last value of a setting, or nil.
func hiddenValue(p *tier.Point, name string) (last []byte) {
	for _, frame := range p.Metadata {
		if !bytes.Contains(frame, []byte(name)) {
			continue
		}
		r, _ := recordschema.ParseFrame(frame) // Records reports that
		if value, is := asHidden(r, name); is {
			last = []byte(value)
		}
	}
	return last
}
