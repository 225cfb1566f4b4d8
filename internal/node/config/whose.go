package config

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
)

// Whose says in which nodes' files a broker setting counts. Variables and flags count like the file.
type Whose int8

// The files that can count. Settings of other scopes have the zero value.
const (
	OfEachNode   Whose = iota + 1 // each node's, for that node
	OfBroker                      // each broker's, for its own work
	OfController                  // that of the active controller
	OfBoth                        // brokers and the active controller each do a part by their own
	OfCluster                     // none: the metadata has the value
)

// String returns the words of the reference.
func (w Whose) String() string {
	return [...]string{"", "each node", "broker", "controller", "both", "cluster"}[w]
}

// A row has its Whose in the upper byte of its flags.
const (
	whoseShift   = 8
	ofEachNode   = change(OfEachNode) << whoseShift
	ofBroker     = change(OfBroker) << whoseShift
	ofController = change(OfController) << whoseShift
	ofBoth       = change(OfBoth) << whoseShift
	ofCluster    = change(OfCluster) << whoseShift
)

func (c change) whose() Whose { return Whose(c >> whoseShift) }

// usually gives one of those flags to the rows that have none.
func usually(whose change, groups ...[]row) []row {
	rows := slices.Concat(groups...)
	for i := range rows {
		if rows[i].change.whose() == 0 {
			rows[i].change |= whose
		}
	}
	return rows
}

// givenKeys returns the settings in force that a person has given to this node.
func (l *loader) givenKeys() (names []string) {
	for _, name := range l.keys() {
		if k, _ := Lookup(ScopeBroker, name); k.InForce && l.values[name].origin != "" {
			names = append(names, name)
		}
	}
	return names
}

// isForOtherRole reports whether a setting counts only on nodes with a role that this one lacks.
func (c *ServerConfig) isForOtherRole(k Key) bool {
	return k.Whose == OfBroker && !c.IsBroker || k.Whose == OfController && !c.IsController
}

// warnOfOtherRoles warns of the given settings that belong into the files of other nodes, or into none.
func (l *loader) warnOfOtherRoles(c *ServerConfig, r Resolved) error {
	if slices.Contains(c.given, backupreport.OwnerSetting) {
		l.warn("%s is set but not in force: only the value that the cluster has stored counts", backupreport.OwnerSetting)
	}
	if r.Bool("node.settings.shared") {
		return nil
	}
	for _, name := range c.given {
		if k, _ := Lookup(ScopeBroker, name); c.isForOtherRole(k) {
			l.warn("%s is set but not in force: it counts in the settings of the %ss, and this node is no %[2]s; "+
				"if they have it too, node.settings.shared=true ends this warning", name, k.Whose)
		}
	}
	return nil
}

// Overruled returns a warning for each setting of the node's file for which the cluster has stored another value.
// inForce has the stored settings and the file.
func (c *ServerConfig) Overruled(inForce Resolved) (warnings []string) {
	for _, name := range c.given {
		k, _ := Lookup(ScopeBroker, name)
		if c.isForOtherRole(k) || !c.IsBroker && k.PerBroker { // a mere controller does not follow those
			continue
		}
		stored, found := inForce.storedFor(k)
		if !found || canonical(k, stored.Value) == canonical(k, inUnitOf(stored.Name, name, c.Static.Values[name])) {
			continue
		}
		other := stored.Name + "=" + stored.Value
		if k.Sensitive {
			other = "another value"
		}
		warnings = append(warnings, fmt.Sprintf(`%s is set but not in force: the cluster has stored %s, which "tidemark config set" changes`, name, other))
	}
	return warnings
}

// storedFor returns the value from the metadata that wins over the file's value of a setting. Of several synonyms, only
// the first can be stored.
func (r Resolved) storedFor(k Key) (Entry, bool) {
	entries := r.Synonyms(k.Synonyms[0])
	if len(entries) == 0 {
		return Entry{}, false
	}
	e := entries[0]
	isStored := e.Source == SourceDynamicBroker || e.Source == SourceDynamicDefaultBroker
	return e, isStored && fixedAtRunTime(e.Name, e.Source) == ""
}

// inUnitOf converts the value of the setting name to the unit of its first synonym.
func inUnitOf(first, name, value string) string {
	for _, s := range slices.Concat(segmentMs, segmentJitterMs, retentionMs) {
		if s.name == name && name != first {
			return scale(value, s.factor)
		}
	}
	return value
}
