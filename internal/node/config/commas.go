package config

import (
	"slices"
	"strings"
)

// This file forgives a comma at the end of a list that a server is started with. Scripts that join lists leave one, as
// Testcontainers for .NET does, and Kafka took it until KIP-1161. A change at run time is refused, as in Kafka.

// untypedLists are separated by commas although their type is not TypeList.
var untypedLists = []string{
	"listener.security.protocol.map", "max.connections.per.ip.overrides", "admin.console.connect", "admin.console.schema.registry",
}

func (l *loader) dropTrailingCommas() {
	for name, g := range l.values {
		key, known := Lookup(ScopeBroker, name)
		if known && key.Type == TypeList || slices.Contains(untypedLists, name) {
			g.value = withoutTrailingComma(g.value)
			l.values[name] = g
		}
	}
}

// withoutTrailingComma leaves a list alone that has nothing but commas. Its elements have gone missing, and an empty
// list may mean something else: without voters, a node is a cluster of its own.
func withoutTrailingComma(list string) string {
	elements := strings.TrimRight(list, ", \t\r\n")
	if elements == "" || !strings.HasSuffix(trim(list), ",") {
		return list
	}
	return elements
}
