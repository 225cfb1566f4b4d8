package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/ops/connect"
	"github.com/tidemark-io/tidemark/internal/ops/messages/mask"
)

// BindMasks adds --mask to a command. Pass its value to Masks.
func BindMasks(cmd *cobra.Command, rules *[]string) {
	cmd.Flags().StringArrayVar(rules, "mask", nil,
		"hide what this `RULE` names, such as value.card, orders:key or header.authorization; may be repeated, and adds to mask.rules of --command-config")
}

// Masks returns the rules of the client file together with those of --mask.
func (a *App) Masks(rules []string) (mask.Rules, error) {
	if _, err := mask.Parse(a.File.Masks()); err != nil {
		return mask.Rules{}, Usage("--command-config %s: mask.rules: %v", a.CommandConfig, err)
	}
	all, err := mask.Parse(append(slices.Clip(rules), a.File.Masks())...)
	if err != nil {
		return all, Usage("--mask: %v", err)
	}
	return all, nil
}

// BindConnect adds --connect to a command and its subcommands. Pass its value to Connect.
func BindConnect(cmd *cobra.Command, addresses *[]string) {
	cmd.PersistentFlags().StringArrayVar(addresses, "connect", nil, "`URL` of a Kafka Connect worker, or none; the default is connect.url of --command-config")
}

// Connect returns the client of Kafka Connect, or nil if there is none.
func (a *App) Connect(addresses []string) (*connect.Client, error) {
	list := strings.Join(addresses, ",")
	if list == "none" {
		return nil, nil
	}
	workers, err := a.File.Connect(list, a.Timeout)
	switch {
	case err == nil && workers == nil:
		return nil, nil
	case err == nil:
		return connect.New(workers.URLs, workers.User, workers.HTTP), nil
	case list == "":
		return nil, Usage("--command-config %s: Kafka Connect: %v", a.CommandConfig, err)
	}
	return nil, Usage("--connect: %v", err)
}
