package change

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

func TestEverySwitchCanBeCarriedOut(t *testing.T) {
	for _, kind := range staged.Kinds() {
		if action := kind.Rules().Switch; action != "" && switchers[action].do == nil {
			t.Errorf("%s needs the action %s", kind, action)
		}
	}
}
