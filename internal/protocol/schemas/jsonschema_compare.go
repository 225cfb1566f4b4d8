package schemas

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

// jsonComparison decides whether a reader accepts every value that a writer allows. It splits the writer into cases,
// and holds each case against each keyword of the reader.
type jsonComparison struct {
	policy Policy
	steps  int
	depth  int
	// gaveUp is set when a limit is reached. No other result counts after that.
	gaveUp *Refusal

	accepted assumptions[jsonPair]
	refused  map[jsonPair]*Refusal
	equal    assumptions[[2]*jsonNode]
	unequal  map[[2]*jsonNode]bool
	enums    map[*jsonNode]map[string]any
	patterns map[string]jsonPattern
}

// jsonPair is a node of the reader, and the ids of the writer's nodes that apply to the same value.
type jsonPair struct {
	reader *jsonNode
	writer string
}

// assumptions lets a comparison of recursive schemas end: a pair counts as good while it is being compared. If it turns
// out bad, all that was concluded since then is taken back.
type assumptions[K comparable] struct {
	held  map[K]bool
	order []K
}

func (a *assumptions[K]) assume(key K) (mark int) {
	if a.held == nil {
		a.held = map[K]bool{}
	}
	a.held[key] = true
	a.order = append(a.order, key)
	return len(a.order) - 1
}

func (a *assumptions[K]) takeBack(mark int) {
	for _, key := range a.order[mark:] {
		delete(a.held, key)
	}
	a.order = a.order[:mark]
}

// maxComparisonDepth bounds the stack. A chain of $ref can be much longer than the text is deep.
const maxComparisonDepth = 20 * MaxDepth

func compareJSON(reader, writer *jsonNode, policy Policy) *Refusal {
	c := jsonComparison{
		policy:   policy,
		refused:  map[jsonPair]*Refusal{},
		unequal:  map[[2]*jsonNode]bool{},
		enums:    map[*jsonNode]map[string]any{},
		patterns: map[string]jsonPattern{},
	}
	refusal := c.accepts(reader, []*jsonNode{writer})
	return cmp.Or(c.gaveUp, refusal)
}

func (c *jsonComparison) giveUp(why *Refusal) { c.gaveUp = cmp.Or(c.gaveUp, why) }

// spend reports whether the comparison may go on.
func (c *jsonComparison) spend(steps int) bool {
	c.steps += steps
	if c.gaveUp == nil && (c.steps > MaxSteps || c.depth > maxComparisonDepth) {
		c.gaveUp = tooManySteps()
	}
	return c.gaveUp == nil
}

// accepts returns nil if the reader accepts every value that fits all of the writer's schemas. A nil reader accepts all.
func (c *jsonComparison) accepts(reader *jsonNode, writer []*jsonNode) *Refusal {
	if reader == nil || !c.spend(1+len(writer)) {
		return c.gaveUp
	}
	if slices.ContainsFunc(writer, func(w *jsonNode) bool { return c.same(reader, w) }) {
		return nil
	}
	writer = slices.Compact(slices.SortedFunc(slices.Values(writer), func(a, b *jsonNode) int { return a.id - b.id }))
	var ids []byte
	for _, w := range writer {
		ids = binary.AppendUvarint(ids, uint64(w.id))
	}
	pair := jsonPair{reader, string(ids)}
	if c.accepted.held[pair] || c.refused[pair] != nil {
		return c.refused[pair]
	}
	mark := c.accepted.assume(pair)
	for _, written := range c.cases(writer) {
		if refusal := c.acceptsCase(reader, written); refusal != nil {
			c.accepted.takeBack(mark)
			c.refused[pair] = refusal
			return refusal
		}
	}
	return nil
}

func (c *jsonComparison) acceptsCase(reader *jsonNode, written jsonCase) *Refusal {
	c.depth++
	defer func() { c.depth-- }()
	if !c.spend(len(written.nodes) + 1) {
		return c.gaveUp
	}
	if slices.ContainsFunc(written.nodes, func(w *jsonNode) bool { return c.same(reader, w) }) {
		return nil
	}
	if refusal := c.ownKeywords(reader, written); refusal != nil {
		return refusal
	}
	all := reader.lists["allOf"]
	if target := reader.one["$ref"]; target != nil {
		all = append([]*jsonNode{target}, all...)
	}
	for _, part := range all {
		if refusal := c.acceptsCase(part, written); refusal != nil {
			return refusal
		}
	}
	if refusal := c.branches(reader, "anyOf", written); refusal != nil {
		return refusal
	}
	return c.branches(reader, "oneOf", written)
}

// branches looks for a branch of the reader's anyOf or oneOf that accepts the whole case.
func (c *jsonComparison) branches(reader *jsonNode, key string, written jsonCase) *Refusal {
	branches := reader.lists[key]
	if branches == nil || c.writerHas(reader, written, key) {
		return nil
	}
	var nearest *Refusal
	for i, branch := range branches {
		refusal := c.acceptsCase(branch, written)
		if refusal == nil && key == "oneOf" && c.policy == Strict {
			return c.onlyBranch(branches, i, written)
		}
		if refusal == nil {
			return nil
		}
		if len(refusal.Path) > 0 && (nearest == nil || len(refusal.Path) > len(nearest.Path)) {
			nearest = refusal
		}
	}
	return cmp.Or(nearest, &Refusal{
		Reason: fmt.Sprintf("no branch of the reader's %s accepts %s", key, written.describe()),
		Remedy: "keep a branch for it",
	})
}

// onlyBranch refuses a case that may fit a second branch of a oneOf, which makes a value invalid.
func (c *jsonComparison) onlyBranch(branches []*jsonNode, fitting int, written jsonCase) *Refusal {
	const levels = 2
	for i := range branches {
		if i == fitting || c.excludedByWriter(branches[i], i, written) {
			continue
		}
		if !c.disjoint([]jsonCase{written}, c.cases(branches[i:i+1]), levels) {
			return &Refusal{
				Reason:    fmt.Sprintf("a value may fit both branch %d and branch %d of the reader's oneOf", fitting+1, i+1),
				Remedy:    "use anyOf, tell them apart by a required const, or " + setLenient,
				Undecided: true,
			}
		}
	}
	return nil
}

// excludedByWriter reports whether the writer's own oneOf keeps the case out of a branch of the reader. It does so if
// the case comes from another branch than that at the same index, and this branch has at most gained properties that
// the case cannot have.
func (c *jsonComparison) excludedByWriter(branch *jsonNode, index int, written jsonCase) bool {
	return slices.ContainsFunc(written.nodes, func(w *jsonNode) bool {
		own := w.lists["oneOf"]
		return index < len(own) && !slices.Contains(written.nodes, own[index]) &&
			c.sameForCase(branch.target(), own[index].target(), written)
	})
}

// target follows a $ref that stands alone.
func (n *jsonNode) target() *jsonNode {
	if n.one["$ref"] != nil && len(n.one) == 1 && len(n.words)+len(n.lists)+len(n.named) == 0 {
		return n.one["$ref"].target()
	}
	return n
}

// sameForCase reports whether a schema differs from an earlier one only by properties that the case cannot have.
func (c *jsonComparison) sameForCase(now, before *jsonNode, written jsonCase) bool {
	if now.never != before.never {
		return false
	}
	for _, key := range slices.Concat(now.keywords(), before.keywords()) {
		if key != "properties" && !c.sameKeyword(now, before, key) {
			return false
		}
	}
	for _, name := range slices.Concat(sortedKeys(now.named["properties"]), sortedKeys(before.named["properties"])) {
		unchanged := c.same(now.named["properties"][name], before.named["properties"][name])
		if !c.spend(1) || !unchanged && len(c.cases(c.property(written.nodes, name))) > 0 {
			return false
		}
	}
	return true
}

func (n *jsonNode) keywords() []string {
	return slices.Concat(sortedKeys(n.words), sortedKeys(n.one), sortedKeys(n.lists), sortedKeys(n.named))
}

func (w jsonCase) describe() string {
	if w.key != "" && w.kind != booleanKind {
		return "the writer's " + shorten(w.key)
	}
	return "the writer's " + w.kind.String()
}

// writerHas reports whether one node of the case has these keywords just as the reader has them.
func (c *jsonComparison) writerHas(reader *jsonNode, written jsonCase, keys ...string) bool {
	return slices.ContainsFunc(written.nodes, func(w *jsonNode) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return !c.sameKeyword(reader, w, key) })
	})
}

func (n *jsonNode) has(key string) bool {
	_, isWord := n.words[key]
	return isWord || n.one[key] != nil || n.lists[key] != nil || n.named[key] != nil
}

// same reports whether two schemas have the same keywords with the same values, at every depth.
func (c *jsonComparison) same(a, b *jsonNode) bool {
	if a == nil || b == nil {
		return a == b
	}
	pair := [2]*jsonNode{a, b}
	if c.equal.held[pair] {
		return true
	}
	if a.never != b.never || c.unequal[pair] || len(a.words) != len(b.words) || len(a.one) != len(b.one) ||
		len(a.lists) != len(b.lists) || len(a.named) != len(b.named) {
		return false
	}
	c.depth++
	defer func() { c.depth-- }()
	mark := c.equal.assume(pair)
	for _, key := range a.keywords() {
		if !c.sameKeyword(a, b, key) {
			c.equal.takeBack(mark)
			c.unequal[pair] = true
			return false
		}
	}
	return true
}

func (c *jsonComparison) sameKeyword(a, b *jsonNode, key string) bool {
	if !c.spend(1+len(a.named[key])) || a.has(key) != b.has(key) {
		return false
	}
	if word, isWord := a.words[key]; isWord {
		const bytesPerStep = 16
		left := valueKey(word)
		right := valueKey(b.words[key])
		return c.spend((len(left)+len(right))/bytesPerStep) && left == right
	}
	sameNames := maps.EqualFunc(a.named[key], b.named[key], func(_, _ *jsonNode) bool { return true })
	if !sameNames || !c.same(a.one[key], b.one[key]) || !slices.EqualFunc(a.lists[key], b.lists[key], c.same) {
		return false
	}
	return !slices.ContainsFunc(sortedKeys(a.named[key]), func(name string) bool {
		return !c.same(a.named[key][name], b.named[key][name])
	})
}
