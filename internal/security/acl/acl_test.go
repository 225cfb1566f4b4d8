package acl

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// hosts maps the spellings in entries to the address that they mean.
var hosts = map[string]string{
	"10.0.0.1": "10.0.0.1", "::ffff:10.0.0.1": "10.0.0.1", "::1": "::1", "0:0:0:0:0:0:0:1": "::1", "localhost": "",
}

// naive decides by looking at every entry. It shares no code with the index.
func naive(entries []Entry, open bool, who Client, op Operation, r Resource) Reason {
	implied := map[Operation][]Operation{Describe: {Read, Write, Delete, Alter}, DescribeConfigs: {AlterConfigs}}
	protected, allowed := false, false
	for _, e := range entries {
		if e.Type != r.Type || e.Pattern == Literal && e.Name != r.Name && e.Name != "*" || e.Pattern == Prefixed && !strings.HasPrefix(r.Name, e.Name) {
			continue
		}
		protected = true
		if e.Principal != who.Principal.String() && e.Principal != "User:*" || e.Host != "*" && hosts[e.Host] != who.Address.String() {
			continue
		}
		same := e.Operation == op || e.Operation == All
		if same && e.Permission == Deny {
			return DeniedByEntry
		}
		allowed = allowed || e.Permission == Allow && (same || slices.Contains(implied[op], e.Operation))
	}
	switch {
	case allowed:
		return AllowedByEntry
	case open && !protected:
		return NoACL
	}
	return NoMatch
}

// Few letters make names that are prefixes of each other.
var (
	anyName      = rapid.StringOfN(rapid.SampledFrom([]rune("aab*")), 1, 3, -1)
	anyType      = rapid.SampledFrom([]ResourceType{Topic, Topic, Topic, Group})
	anyOperation = rapid.SampledFrom([]Operation{Read, Write, Write, Describe, Alter, DescribeConfigs, AlterConfigs})
	anyPrincipal = rapid.SampledFrom([]string{"User:a", "User:a", "User:ab", "User:*", "Team:a", "Team:*", "User:"})
	anyEntry     = rapid.Custom(func(t *rapid.T) Entry {
		return Entry{
			Name: anyName.Draw(t, "name"), Type: anyType.Draw(t, "type"), Principal: anyPrincipal.Draw(t, "principal"),
			Host:       rapid.SampledFrom(append([]string{"*", "*", "*", "*"}, slices.Sorted(maps.Keys(hosts))...)).Draw(t, "host"),
			Pattern:    rapid.SampledFrom([]Pattern{Literal, Prefixed}).Draw(t, "pattern"),
			Operation:  rapid.OneOf(anyOperation, rapid.Just(All)).Draw(t, "operation"),
			Permission: rapid.SampledFrom([]Permission{Allow, Allow, Deny}).Draw(t, "permission"),
		}
	})
	anyClient = rapid.Custom(func(t *rapid.T) Client {
		who, _ := principal.Parse(anyPrincipal.Draw(t, "principal"))
		return Client{Principal: who, Address: netip.MustParseAddr(rapid.SampledFrom([]string{"10.0.0.1", "::1"}).Draw(t, "address"))}
	})
)

// version is an index, with what it should hold.
type version struct {
	index   Index
	ids     []types.UUID
	entries []Entry
}

// TestIndexAgreesWithANaiveEvaluator adds and removes entries, and then asks every version there has been.
// So a change must neither disturb other entries (CVE-2024-27309) nor earlier versions.
func TestIndexAgreesWithANaiveEvaluator(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		history := []version{{}}
		for step := range rapid.IntRange(1, 40).Draw(t, "steps") {
			v := history[len(history)-1]
			if len(v.ids) > 0 && rapid.IntRange(0, 3).Draw(t, "what") == 0 {
				i := rapid.IntRange(0, len(v.ids)-1).Draw(t, "victim")
				v = version{v.index.Without(v.ids[i], v.entries[i]), slices.Concat(v.ids[:i], v.ids[i+1:]), slices.Concat(v.entries[:i], v.entries[i+1:])}
			} else {
				id, e := types.UUID{byte(step)}, anyEntry.Draw(t, "entry")
				v = version{v.index.With(id, e), append(slices.Clip(v.ids), id), append(slices.Clip(v.entries), e)}
			}
			history = append(history, v)
		}
		for _, v := range history {
			v.checkDecisions(t)
			v.checkFilter(t)
		}
		last := history[len(history)-1]
		for i, id := range last.ids {
			last.index = last.index.Without(id, last.entries[i])
		}
		if last.index != (Index{}) {
			t.Fatal("an index without entries keeps nodes")
		}
	})
}

func (v version) checkDecisions(t *rapid.T) {
	who, op, name := anyClient.Draw(t, "client"), anyOperation.Draw(t, "operation"), anyName.Draw(t, "name")
	for _, open := range []bool{false, true} {
		p, writable := Policy{Index: v.index, AllowIfNoACL: open}, false
		names := []string{name, "", "z"}
		for _, e := range v.entries {
			names = append(names, e.Name, e.Name+"z")
		}
		for _, name := range names {
			for _, r := range []Resource{Topic.Named(name), Group.Named(name)} {
				got, want := p.Decide(who, op, r), naive(v.entries, open, who, op, r)
				if got.Reason != want || got.Entry != nil && naive([]Entry{*got.Entry}, false, who, op, r) != want {
					t.Fatalf("%v on %v by %v: %v by %v, want %v, with %v", op, r, who, got.Reason, got.Entry, want, v.entries)
				}
			}
			writable = writable || naive(v.entries, open, who, Write, Topic.Named(name)) >= SuperUser
		}
		if got := p.DecideWriteAny(who); got.Allowed() != writable {
			t.Fatalf("writing to any topic by %v: %v, with %v", who, got.Reason, v.entries)
		}
	}
}

func (v version) checkFilter(t *rapid.T) {
	f := Filter{
		Name: rapid.Ptr(anyName, true).Draw(t, "name"), Principal: rapid.Ptr(anyPrincipal, true).Draw(t, "principal"),
		Type: ResourceType(rapid.IntRange(1, 3).Draw(t, "type")), Pattern: Pattern(rapid.IntRange(1, 4).Draw(t, "pattern")),
		Operation: AnyOperation, Permission: AnyPermission,
	}
	found := map[types.UUID]int{}
	for id := range v.index.Candidates(f) {
		found[id]++
	}
	for i, e := range v.entries {
		if n := found[v.ids[i]]; n > 1 || n == 0 && f.Matches(e) || !v.index.Has(e) {
			t.Fatalf("%v is a candidate %d times for %+v", e, n, f)
		}
		delete(found, v.ids[i])
	}
	if e := anyEntry.Draw(t, "other"); len(found) > 0 || v.index.Has(e) != slices.Contains(v.entries, e) {
		t.Fatalf("the index has more than %v", v.entries)
	}
}

var ann = Client{Principal: principal.User("ann"), Address: netip.MustParseAddr("10.0.0.1")}

func annReads(change func(*Entry)) Entry {
	e := Entry{Name: "orders", Type: Topic, Pattern: Literal, Principal: "User:ann", Host: "*", Operation: Read, Permission: Allow}
	change(&e)
	return e
}

func TestFilters(t *testing.T) {
	literal, prefix, all := annReads(func(*Entry) {}), annReads(func(e *Entry) { e.Name, e.Pattern = "ord", Prefixed }), annReads(func(e *Entry) { e.Name = "*" })
	for name, tc := range map[string]struct {
		change func(*Filter)
		want   []Entry
	}{
		"any":                {func(*Filter) {}, []Entry{literal, prefix, all}},
		"a name":             {func(f *Filter) { f.Name = new("orders") }, []Entry{literal}},
		"the wildcard":       {func(f *Filter) { f.Name = new("*") }, []Entry{all}},
		"all that apply":     {func(f *Filter) { f.Name, f.Pattern = new("ordinary"), Match }, []Entry{prefix, all}},
		"prefixes":           {func(f *Filter) { f.Pattern = Prefixed }, []Entry{prefix}},
		"everybody":          {func(f *Filter) { f.Principal = new(Everybody) }, nil},
		"a host":             {func(f *Filter) { f.Host = new("10.0.0.1") }, nil},
		"what Read includes": {func(f *Filter) { f.Operation = Describe }, nil},
		"denials":            {func(f *Filter) { f.Permission = Deny }, nil},
		"groups":             {func(f *Filter) { f.Type = Group }, nil},
	} {
		f := Filter{Type: AnyResource, Pattern: AnyPattern, Operation: AnyOperation, Permission: AnyPermission}
		tc.change(&f)
		if got := slices.DeleteFunc([]Entry{literal, prefix, all}, func(e Entry) bool { return !f.Matches(e) }); !slices.Equal(got, tc.want) {
			t.Errorf("%s selects %v", name, got)
		}
	}
}

func TestSuperUsersComeFirst(t *testing.T) {
	p := Policy{Index: NewIndex(annReads(func(e *Entry) { e.Permission = Deny })), AllowIfNoACL: true, Loading: true}
	if p.Decide(ann, Read, Topic.Named("other")).Allowed() || p.DecideWriteAny(ann).Allowed() {
		t.Error("a client passes before the entries are loaded")
	}
	p.SuperUsers = []principal.Principal{ann.Principal}
	if !p.Decide(ann, Read, Topic.Named("orders")).Allowed() || !p.DecideWriteAny(ann).Allowed() {
		t.Error("a super user is denied")
	}
}

func TestNearestMiss(t *testing.T) {
	misses := []Miss{ // the nearest first
		{annReads(func(e *Entry) { e.Host = "10.0.0.2" }), PartHost},
		{annReads(func(e *Entry) { e.Operation = Describe }), PartOperation},
		{annReads(func(e *Entry) { e.Principal = "User:CN=Ann,O=Shop" }), PartPrincipal},
		{annReads(func(e *Entry) { e.Name = "order" }), PartName},
		{annReads(func(e *Entry) { e.Name = "offers" }), PartName},
		{},
	}
	for i, want := range misses {
		entries := []Entry{
			annReads(func(e *Entry) { e.Principal = "User:bob" }), annReads(func(e *Entry) { e.Name, e.Operation = "other", Write }),
			annReads(func(e *Entry) { e.Host, e.Permission = "10.0.0.2", Deny }),
		}
		for _, m := range misses[i:] {
			entries = append(entries, m.Entry)
		}
		p := Policy{Index: NewIndex(entries...)}
		if got, _ := p.NearestMiss(ann, Read, Topic.Named("orders")); got != want {
			t.Errorf("the nearest miss is %v, want %v", got, want)
		}
	}
}

// large returns 100,000 entries: one for each of as many topics, or of as many principals.
func large(oneTopic bool) []Entry {
	entries := make([]Entry, 100_000)
	for i := range entries {
		entries[i] = annReads(func(e *Entry) {
			if e.Principal = fmt.Sprint("User:app-", i); !oneTopic {
				e.Name = fmt.Sprintf("team-%d.events-%d", i%100, i)
			}
		})
	}
	return entries
}

func BenchmarkIndex(b *testing.B) {
	for name, entries := range map[string][]Entry{"topics": large(false), "principals": large(true)} {
		p := Policy{Index: NewIndex(entries...)}
		b.Run("decide/"+name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i += 7919 {
				e := &entries[i%len(entries)]
				if !p.Decide(Client{Principal: principal.User(principalName(e.Principal)), Address: ann.Address}, Read, Topic.Named(e.Name)).Allowed() {
					b.Fatal("denied")
				}
			}
		})
		b.Run("change/"+name, func(b *testing.B) {
			for i := 0; b.Loop(); i += 7919 {
				p.Index.With(types.UUID{0xff}, entries[i%len(entries)])
			}
		})
	}
}
