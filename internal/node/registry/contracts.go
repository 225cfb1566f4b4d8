package registry

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
)

// Confluent calls a schema with its metadata and rules a data contract. This file decides which metadata and rules a
// new version gets, and which stored versions a draft finds by them.

// versionProperty is the property in which the metadata may repeat the number of its version. It gives two versions
// with the same text different ids.
const versionProperty = "confluent:version"

// property returns a property of metadata that may be nil, or "".
func (m *Metadata) property(name string) string {
	if m == nil {
		return ""
	}
	return m.Properties[name]
}

// withoutVersion returns a copy of the metadata that lacks versionProperty. The copy is never nil.
func (m *Metadata) withoutVersion() *Metadata {
	out := mergeMetadata(&Metadata{}, cmp.Or(m, &Metadata{}))
	delete(out.Properties, versionProperty)
	return out
}

func (m *Metadata) withVersion(number int32) *Metadata {
	return mergeMetadata(m, &Metadata{Properties: map[string]string{versionProperty: strconv.Itoa(int(number))}})
}

// mergeMetadata returns the parts of both. For a name that both have, the upper metadata counts.
func mergeMetadata(lower, upper *Metadata) *Metadata {
	if lower == nil || upper == nil {
		return cmp.Or(lower, upper)
	}
	return &Metadata{
		Tags:       mergeMaps(lower.Tags, upper.Tags),
		Properties: mergeMaps(lower.Properties, upper.Properties),
		Sensitive:  slices.Compact(slices.Sorted(slices.Values(slices.Concat(lower.Sensitive, upper.Sensitive)))),
	}
}

func mergeMaps[V string | []string](lower, upper map[string]V) map[string]V {
	out := map[string]V{}
	maps.Copy(out, lower)
	maps.Copy(out, upper)
	return out
}

// mergeRuleSets returns the rules of both. An upper rule replaces the lower rule of the same name, and runs later.
func mergeRuleSets(lower, upper *RuleSet) *RuleSet {
	if lower == nil || upper == nil {
		return cmp.Or(lower, upper)
	}
	return &RuleSet{
		MigrationRules: mergeRules(lower.MigrationRules, upper.MigrationRules),
		DomainRules:    mergeRules(lower.DomainRules, upper.DomainRules),
		EncodingRules:  mergeRules(lower.EncodingRules, upper.EncodingRules),
		EnableAt:       cmp.Or(upper.EnableAt, lower.EnableAt),
	}
}

func mergeRules(lower, upper []Rule) []Rule {
	replaced := map[string]bool{}
	for _, rule := range upper {
		replaced[rule.Name] = true
	}
	kept := slices.DeleteFunc(slices.Clone(lower), func(rule Rule) bool { return replaced[rule.Name] })
	return append(kept, upper...)
}

// inheritContract gives the candidate the metadata and the rules of a new version. Those that the draft lacks come from
// the newest version. The config's defaults lie below them, and its overrides above.
func (c *candidate) inheritContract() {
	if latest := First(c.state.newestFirst(c.subject, Live)); latest != nil {
		c.Metadata = cmp.Or(c.Metadata, latest.Metadata)
		c.RuleSet = cmp.Or(c.RuleSet, latest.RuleSet)
	}
	config := c.state.Config(c.subject)
	c.Metadata = mergeMetadata(mergeMetadata(config.DefaultMetadata, c.Metadata), config.OverrideMetadata)
	c.RuleSet = mergeRuleSets(mergeRuleSets(config.DefaultRuleSet, c.RuleSet), config.OverrideRuleSet)
}

// contractMatch says how well the metadata and the rules of a version are those of a candidate. Less is better.
type contractMatch int8

const (
	sameContract contractMatch = iota
	// sameButForVersion means that only versionProperty differs, and that the candidate names no other number.
	sameButForVersion
	// toleratedContract means that the candidate leaves the metadata or the rules open, or names another number.
	toleratedContract
	otherContract
)

// encodedContract has the parts of a schema that matchContract compares, as JSON.
type encodedContract struct{ rules, metadata, withoutVersion string }

func (s *Schema) contract() encodedContract {
	return encodedContract{string(encode(s.RuleSet)), string(encode(s.Metadata)), string(encode(s.Metadata.withoutVersion()))}
}

// matchContract is given the contract of the candidate, which may be large, so that it is encoded only once.
func (c *candidate) matchContract(wanted encodedContract, v *Version) contractMatch {
	stored := v.contract()
	if wanted == stored {
		return sameContract
	}
	sameRules := wanted.rules == stored.rules
	sameMetadata := wanted.withoutVersion == stored.withoutVersion
	if !sameRules && c.RuleSet != nil || !sameMetadata && c.Metadata != nil {
		return otherContract
	}
	stated := c.Metadata.property(versionProperty)
	if next, _ := c.state.nextNumber(c.subject); stated == strconv.Itoa(int(next)) {
		return otherContract // the client asks for a new version
	}
	if sameRules && sameMetadata && (stated == "" || stated == strconv.Itoa(int(v.Number))) {
		return sameButForVersion
	}
	return toleratedContract
}

// byContract returns the versions whose metadata and rules the candidate accepts, the best match first.
func (c *candidate) byContract(versions []*Version) []*Version {
	wanted := c.contract()
	var groups [otherContract + 1][]*Version
	for _, v := range versions {
		match := c.matchContract(wanted, v)
		groups[match] = append(groups[match], v)
	}
	return slices.Concat(groups[:otherContract]...)
}

// HasRuleOfType reports whether a schema has a rule of a type, such as ENCRYPT.
func (s *Schema) HasRuleOfType(ruleType string) bool {
	if s.RuleSet == nil {
		return false
	}
	all := slices.Concat(s.RuleSet.MigrationRules, s.RuleSet.DomainRules, s.RuleSet.EncodingRules)
	return slices.ContainsFunc(all, func(rule Rule) bool { return rule.Type == ruleType })
}
