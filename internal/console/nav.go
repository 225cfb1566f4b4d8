package console

// tab is a page within a part of the console.
type tab struct{ Nav, Path, Title string }

// tabs lists the pages of the parts that have several, in the order in which they are shown. A page
// names its part in page.Nav, and calls the template "tabs" below its heading.
var tabs = []tab{
	{"topics", "/topics", "Topics"},
	{"topics", "/schemas", "Schemas"},

	{"cluster", "/cluster", "Nodes"},
	{"cluster", "/settings", "Settings"},
	{"cluster", "/quotas", "Quotas"},
	{"cluster", "/clients", "Clients"},
	{"cluster", "/changes", "Changes"},
	{"cluster", "/transactions", "Transactions"},
	{"cluster", "/mirrors", "Mirrors"},
	{"cluster", "/connectors", "Connectors"},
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
