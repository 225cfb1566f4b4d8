// Package preview shows the plans of package admin in the terminal, asks, and applies them. No other package asks
// whether to make a change.
package preview
