package handlers

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/share/sharefetch"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// The broker writes dead letters with its own rights. So whoever names the topic must be allowed to write there, and
// whoever has the records copied must be allowed to read them. Rights end, and a group may take up other topics. So
// both are asked with each letter, and the last two settings remember whom that is about.
const (
	letterTopicSetting  = "errors.deadletterqueue.topic.name"
	letterCopySetting   = "errors.deadletterqueue.copy.record.enable"
	letterWriterSetting = "errors.deadletterqueue.topic.set.by"
	letterReaderSetting = "errors.deadletterqueue.set.by"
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

// withLetterSetters makes a client the writer and the reader of the dead letters whose settings the records change.
func withLetterSetters(records []recordschema.MetadataRecord, who *principal.Identity, super bool) []recordschema.MetadataRecord {
	var setBy *string // a super user needs no rights
	if !super {
		setBy = new(who.Address.Addr().String() + " " + who.Principal.String())
	}
	return slices.Concat(records,
		setterRecords(records, letterWriterSetting, setBy, letterTopicSetting),
		setterRecords(records, letterReaderSetting, setBy, letterTopicSetting, letterCopySetting))
}

// setterRecords sets the setting called setter for each group in which the records change it, or one of those that
// it answers for. It is removed if they turn one of those off.
func setterRecords(records []recordschema.MetadataRecord, setter string, setBy *string, answersFor ...string) []recordschema.MetadataRecord {
	ended := map[string]bool{} // by group
	for _, r := range records {
		c, ok := r.(*recordschema.ConfigRecord)
		if !ok || image.ResourceType(c.ResourceType) != image.ResourceGroup || c.Name != setter && !slices.Contains(answersFor, c.Name) {
			continue
		}
		value := strings.TrimSpace(deref(c.Value))
		off := c.Name != setter && value == "" || c.Name == letterCopySetting && strings.EqualFold(value, "false")
		ended[c.ResourceName] = ended[c.ResourceName] || off
	}
	var out []recordschema.MetadataRecord
	for _, group := range slices.Sorted(maps.Keys(ended)) {
		rec := &recordschema.ConfigRecord{ResourceType: int8(image.ResourceGroup), ResourceName: group, Name: setter}
		if !ended[group] {
			rec.Value = setBy
		}
		out = append(out, rec)
	}
	return out
}

// AllowsLetters reports whether the client that has set up dead letters may write them, or read what they copy.
func (a *Authorizer) AllowsLetters(use sharefetch.LetterUse) bool {
	if !a.Enforces() {
		return true
	}
	// The client has named the dead-letter topic, and may never have heard of the other.
	c := Check{Identity: &principal.Identity{}, Operation: acl.Read, Resource: acl.Topic.Named(use.About), Unnamed: true, Letters: &use}
	if use.WriteTo != "" {
		c.Operation, c.Resource, c.Unnamed = acl.Write, acl.Topic.Named(use.WriteTo), false
	}
	if use.SetBy == "" {
		return a.decide(c, func(*acl.Policy, acl.Client, acl.Operation, acl.Resource) acl.Decision {
			return acl.Decision{Reason: acl.SuperUser}
		})
	}
	host, name, _ := strings.Cut(use.SetBy, " ")
	addr, _ := netip.ParseAddr(host) // without one, only the entries for all hosts count
	who, err := principal.Parse(name)
	c.Identity = &principal.Identity{Principal: who, Address: netip.AddrPortFrom(addr, 0)}
	return err == nil && a.decide(c, (*acl.Policy).Decide)
}
