package consumer

import "iter"

// Members yields the members by their ids, in no particular order.
func (g *Group) Members() iter.Seq2[string, *Member] { return g.members.All(latest) }
