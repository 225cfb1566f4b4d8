package permissions

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// answer is what a response tells about permissions, in a form that two systems can agree on.
type answer struct {
	// lines are sorted. There is one for each part that has a name or an error code. That of a denied part
	// has all its numbers too.
	lines   []string
	denials []kerrors.Code
}

func (a answer) String() string { return strings.Join(a.lines, "\n") }

var denialCodes = []kerrors.Code{
	kerrors.TopicAuthorizationFailed, kerrors.GroupAuthorizationFailed, kerrors.ClusterAuthorizationFailed,
	kerrors.TransactionalIDAuthorizationFailed, kerrors.DelegationTokenAuthorizationFailed,
}

func (s *scene) answerOf(resp kmsg.Response) (a answer) {
	a.add("", reflect.ValueOf(resp).Elem(), map[types.UUID]string{s.ours.id: "#ours", s.theirs.id: "#theirs", s.doomed.id: "#doomed"})
	slices.Sort(a.lines)
	a.lines = slices.Compact(a.lines)
	return a
}

func (a *answer) add(path string, part reflect.Value, ids map[types.UUID]string) {
	var names, told, numbers []string
	denied := false
	for i := range part.NumField() {
		name, f := part.Type().Field(i).Name, reflect.Indirect(part.Field(i))
		switch {
		case !f.IsValid() || name == "Version" || name == "ThrottleMillis":
		case name == "TopicID" && !f.IsZero():
			names = append(names, ids[f.Convert(reflect.TypeFor[types.UUID]()).Interface().(types.UUID)])
		case slices.Contains([]string{"Topic", "Group", "TransactionalID", "Key", "ResourceName"}, name) && f.Kind() == reflect.String:
			names = append(names, f.String())
		case strings.HasSuffix(name, "ErrorCode"):
			c := kerrors.Code(f.Int())
			if told = append(told, c.Name()); slices.Contains(denialCodes, c) && name == "ErrorCode" {
				a.denials, denied = append(a.denials, c), true
			}
		case strings.HasSuffix(name, "AuthorizedOperations"):
			told = append(told, fmt.Sprintf("operations=%b", uint32(f.Int())))
		case f.CanInt() || f.Kind() == reflect.Bool:
			numbers = append(numbers, fmt.Sprint(name, "=", f))
		}
	}
	if path += strings.Join(names, ""); denied {
		told = append(told, numbers...)
	}
	if len(names)+len(told) > 0 {
		a.lines = append(a.lines, path+" "+strings.Join(told, " "))
	}
	for i := range part.NumField() {
		if list := part.Field(i); list.Kind() == reflect.Slice && list.Type().Elem().Kind() == reflect.Struct {
			for j := range list.Len() {
				a.add(path+"/"+part.Type().Field(i).Name+":", list.Index(j), ids)
			}
		}
	}
}
