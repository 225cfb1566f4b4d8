package run

// Broken reports whether the sabotage with a name is switched on. The player sets it. The overlay lets the product call
// it wherever a sabotage would take effect.
var Broken func(name string) bool
