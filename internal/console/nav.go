package console

// tab is a link to a part of the console, or to a page within a part.
type tab struct{ Nav, Path, Title string }

// Parts returns the links at the top of every page.
func (f frame) Parts() []tab {
	parts := []tab{
		{"overview", "/", "Overview"},
		{"history", "/history", "History"},
		{"topics", "/topics", "Topics"},
		{"groups", "/groups", "Groups"},
		{"schemas", "/schemas", "Schemas"},
		{"mirrors", "/mirrors", "Mirrors"},
		{"connectors", "/connectors", "Connectors"},
		{"quarantine", "/quarantine", "Quarantine"},
		{"cluster", "/cluster", "Cluster"},
	}
	if f.Access {
		parts = append(parts, tab{"access", "/acls", "Access"})
	}
	return parts
}

// tabs lists the pages of the parts that have several, in the order in which they are shown. A page
// names its part in page.Nav, and calls the template "tabs" below its heading.
var tabs = []tab{
	{"cluster", "/cluster", "Nodes"},
	{"cluster", "/settings", "Settings"},
	{"cluster", "/quotas", "Quotas"},
	{"cluster", "/clients", "Clients"},
	{"cluster", "/changes", "Changes"},
	{"cluster", "/transactions", "Transactions"},
}

// Tabs returns the pages of the part that is shown, or nil if it has only one.
func (f frame) Tabs() []tab {
	var own []tab
	for _, t := range tabs {
		if t.Nav == f.Nav {
			own = append(own, t)
		}
	}
	if len(own) < 2 {
		return nil
	}
	return own
}
