package handlers

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/acl"
	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/principal"
	"github.com/tidemark-io/tidemark/internal/recordschema"
)

// The broker writes dead letters with its own rights. So whoever names the topic must be allowed to write there,
// and to read the records that are copied. The group may take up other topics at any time, so that second
// question waits for the letter, and letterSetterSetting remembers whom it is about.
const (
	letterTopicSetting  = "errors.deadletterqueue.topic.name"
	letterCopySetting   = "errors.deadletterqueue.copy.record.enable"
	letterSetterSetting = "errors.deadletterqueue.set.by"
)

func letterTopicDenial(who caller, req kmsg.Request) kerrors.Code {
	denial := kerrors.None
	ask := func(name string, value *string) {
		if topic := strings.TrimSpace(deref(value)); name == letterTopicSetting && topic != "" {
			denial = cmp.Or(denial, who.denial(acl.Write, acl.Topic.Named(topic)))
		}
	}
	switch q := req.(type) {
	case *kmsg.AlterConfigsRequest:
		for _, r := range q.Resources {
			for _, c := range r.Configs {
				ask(c.Name, c.Value)
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range q.Resources {
			for _, c := range r.Configs {
				ask(c.Name, c.Value)
			}
		}
	}
	return denial
}

// forLetters adds the permission for a dead-letter topic to that for settings.
func (p permission) forLetters() permission {
	p.words, p.whole = p.words+"; Write on a dead-letter topic", []demand{letterTopicDenial}
	return p
}

// withLetterSetters adds letterSetterSetting for each group whose dead letters the records change. It is removed
// if they end the copying, or if who is a super user.
func withLetterSetters(records []recordschema.MetadataRecord, who *principal.Identity, super bool) []recordschema.MetadataRecord {
	ended := map[string]bool{} // by group
	for _, r := range records {
		c, ok := r.(*recordschema.ConfigRecord)
		if !ok || image.ResourceType(c.ResourceType) != image.ResourceGroup {
			continue
		}
		value, off := strings.TrimSpace(deref(c.Value)), false
		switch c.Name {
		case letterTopicSetting:
			off = value == ""
		case letterCopySetting:
			off = value == "" || strings.EqualFold(value, "false")
		case letterSetterSetting:
		default:
			continue
		}
		ended[c.ResourceName] = ended[c.ResourceName] || off
	}
	for _, group := range slices.Sorted(maps.Keys(ended)) {
		setter := &recordschema.ConfigRecord{ResourceType: int8(image.ResourceGroup), ResourceName: group, Name: letterSetterSetting}
		if !super && !ended[group] {
			setter.Value = new(who.Address.Addr().String() + " " + who.Principal.String())
		}
		records = append(records, setter)
	}
	return records
}

// MayCopyLetters reports whether the client that a value of errors.deadletterqueue.set.by names may read a topic.
func (a *Authorizer) MayCopyLetters(setBy, topic string) bool {
	if setBy == "" {
		return true
	}
	host, name, _ := strings.Cut(setBy, " ")
	addr, _ := netip.ParseAddr(host) // without one, only the entries for all hosts count
	who, err := principal.Parse(name)
	return err == nil && a.Allows(&principal.Identity{Principal: who, Address: netip.AddrPortFrom(addr, 0)}, acl.Read, acl.Topic.Named(topic))
}
